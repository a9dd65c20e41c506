package main

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/timelimit"
)

// A prefix or key may contain any character. So one that looks like a pattern gets a warning only if it selects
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

// keyWildcardWarning returns a line of warning if key has a wildcard and does not exist, and otherwise "". It also
// returns "" if the lookup fails. asPrefix goes before a prefix on the command line.
func keyWildcardWarning(ctx context.Context, c *client.Client, key, asPrefix string, opts ...client.Option) string {
	if !strings.ContainsAny(key, wildcards) {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, timelimit.Of(lookupTimeout))
	defer cancel()
	if _, err := c.Head(ctx, key, opts...); !errors.Is(err, client.ErrNotFound) {
		return ""
	}
	advice := "to list keys by pattern, use thunderdb keys " + flagText("match", key)
	if literal := strings.TrimRight(key, "*"); literal != "" && !strings.ContainsAny(literal, wildcards) {
		advice = "for all keys with a prefix, replace it with " + asPrefix + shellQuote(literal)
	}
	return fmt.Sprintf("warning: the key %q does not exist, and a key has no wildcards; %s\n", key, advice)
}

// watchWildcardWarning returns a line of warning if a watch has a wildcard and selects no key now, and otherwise "".
// It also returns "" if the lookup fails.
func watchWildcardWarning(ctx context.Context, c *client.Client, opts client.WatchOptions) string {
	if !strings.ContainsAny(opts.Prefix, wildcards) {
		return keyWildcardWarning(ctx, c, opts.Key, "the argument ")
	}
	ctx, cancel := context.WithTimeout(ctx, timelimit.Of(lookupTimeout))
	defer cancel()
	for range c.SortedKeys(ctx, client.KeyRange{Prefix: opts.Prefix}, 1) {
		return ""
	}
	return wildcardWarning(opts.Prefix)
}
