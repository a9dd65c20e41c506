package main

import (
	"fmt"
	"strings"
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
