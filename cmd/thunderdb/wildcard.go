package main

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/timelimit"
)

// A prefix or key may contain any character. So one that looks like a pattern gets a warning only if it selects
// nothing, and the exit code stays the same.

const wildcards = "*?["

// likeAPattern matches the keys that may be meant as patterns. Many others have a ? or a [, as URLs do.
var likeAPattern = regexp.MustCompile(`\*|\?$|\[\w-\w\]`)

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

// keyWildcardWarning returns a line of warning if key resembles a pattern and does not exist, and otherwise "". It also
// returns "" if the lookup fails. asPrefix says how to give the command a prefix.
func keyWildcardWarning(ctx context.Context, c *client.Client, key string, asPrefix func(string) string, opts ...client.Option) string {
	if !likeAPattern.MatchString(key) {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, timelimit.Of(lookupTimeout))
	defer cancel()
	if _, err := c.Head(ctx, key, opts...); !errors.Is(err, client.ErrNotFound) {
		return ""
	}
	advice := "to list keys by pattern, use thunderdb keys " + flagText("match", key)
	if literal := strings.TrimRight(key, "*"); literal != "" && !strings.ContainsAny(literal, wildcards) {
		advice = "for all keys with a prefix, replace it with " + asPrefix(literal)
	}
	return fmt.Sprintf("warning: the key %q does not exist, and a key has no wildcards; %s\n", key, advice)
}

// watchWildcardWarning returns a line of warning if a watch has a wildcard and selects no key now, and otherwise "".
// It also returns "" if the lookup fails.
func watchWildcardWarning(ctx context.Context, c *client.Client, opts client.WatchOptions) string {
	if !strings.ContainsAny(opts.Prefix, wildcards) {
		return keyWildcardWarning(ctx, c, opts.Key, asArgument)
	}
	ctx, cancel := context.WithTimeout(ctx, timelimit.Of(lookupTimeout))
	defer cancel()
	page, err := c.SortedKeyPage(ctx, client.KeyRange{Prefix: opts.Prefix}, "", 1)
	if err != nil || len(page.Keys) > 0 || !page.Complete {
		return ""
	}
	return wildcardWarning(opts.Prefix)
}

// asArgument says how to pass text as an argument.
func asArgument(text string) string {
	if strings.HasPrefix(text, "-") {
		return "the arguments -- " + shellQuote(text)
	}
	return "the argument " + shellQuote(text)
}
