package main

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/timelimit"
)

// A prefix may contain any character. So one that looks like a pattern gets a warning only if it selects
// nothing, and the exit code stays the same.

const wildcards = "*?["

// wildcardWarning returns a line of warning about a prefix that has selected nothing, or "" if it has no wildcard.
func wildcardWarning(prefix string) string {
	if !strings.ContainsAny(prefix, wildcards) {
		return ""
	}
	advice := "to list keys by pattern, use thunderdb keys " + flagText("match", prefix)
	if literal := strings.TrimRight(prefix, "*"); !strings.ContainsAny(literal, wildcards) {
		advice = "leave out the *, or, " + advice
	}
	return fmt.Sprintf("warning: the prefix %q selects nothing, because a prefix has no wildcards; %s\n", prefix, advice)
}

// warnIfWildcardPrefix looks up a prefix with a wildcard, for a command whose result does not show that it is unused.
func warnIfWildcardPrefix(cmd *cobra.Command, c *client.Client, prefix string) {
	warning := wildcardWarning(prefix)
	if warning == "" {
		return
	}
	ctx, cancel := context.WithTimeout(cmd.Context(), timelimit.Of(lookupTimeout))
	defer cancel()
	for range c.Keys(ctx, prefix) {
		return // There is a key, or the lookup has failed.
	}
	cmd.PrintErr(warning)
}
