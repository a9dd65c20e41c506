package main

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"regexp"
	"strings"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/glob"
)

// A prefix or key may contain any character. So one with a wildcard is a mistake only if it selects nothing, but would
// select a key as a pattern. Otherwise the empty result is right in both readings, as when a deletion is repeated.

const wildcards = "*?["

// likeAPattern matches the keys that may be meant as patterns. Many others have a ? or a [, as URLs do.
var likeAPattern = regexp.MustCompile(`\*|\?$|\[\w-\w\]`)

// keyLister iterates over the keys with a prefix.
type keyLister func(prefix string) iter.Seq2[client.KeyInfo, error]

func listerOf(ctx context.Context, c *client.Client) keyLister {
	return func(prefix string) iter.Seq2[client.KeyInfo, error] { return c.Keys(ctx, prefix) }
}

// hasAny reports whether a key has a prefix, or the listing fails.
func (list keyLister) hasAny(prefix string) (found bool) {
	list(prefix)(func(client.KeyInfo, error) bool {
		found = true
		return false
	})
	return found
}

// mayMatch reports whether a key matches a pattern, or the listing fails. A pattern that reaches beyond the token's prefix
// matches nothing, because the wildcard is then part of that prefix.
func (list keyLister) mayMatch(pattern string) bool {
	for k, err := range list(string(glob.Prefix([]byte(pattern)))) {
		if errors.Is(err, client.ErrForbidden) {
			return false
		}
		if err != nil || glob.Match([]byte(pattern), []byte(k.RawKey())) {
			return true
		}
	}
	return false
}

// checkUnmatchedPrefix returns an error if a prefix that has selected nothing was meant as a pattern.
func checkUnmatchedPrefix(prefix string, list keyLister) error {
	if strings.ContainsAny(prefix, wildcards) && list.mayMatch(prefix+"*") {
		return wildcardError("prefix", prefix, "leave out the *")
	}
	return nil
}

// checkRange returns an error if a range selects nothing, and its prefix or one of its bounds was meant as a pattern.
func checkRange(ctx context.Context, c *client.Client, r client.KeyRange, list keyLister) error {
	if strings.ContainsAny(r.Prefix, wildcards) && !list.hasAny(r.Prefix) {
		return checkUnmatchedPrefix(r.Prefix, list)
	}
	for _, bound := range []string{r.Start, r.End} {
		isPattern := likeAPattern.MatchString(bound) && !list.hasAny(bound) && list.mayMatch(bound+"*")
		if isPattern && isEmptyRange(ctx, c, r) {
			return usageError{fmt.Errorf("the range selects nothing, because its bound %q has no wildcards; to select the keys that start with a text, use a prefix", bound)}
		}
	}
	return nil
}

// isEmptyRange reports whether a range is known to have no key.
func isEmptyRange(ctx context.Context, c *client.Client, r client.KeyRange) bool {
	inRange := keyLister(func(string) iter.Seq2[client.KeyInfo, error] { return c.SortedKeys(ctx, r, 1) })
	return !inRange.hasAny("")
}

// checkKeyToDelete returns an error if a key does not exist, and was meant as a pattern.
func checkKeyToDelete(ctx context.Context, c *client.Client, key string, opts []client.Option) error {
	if !isMissingPattern(ctx, c, key, opts) || !listerOf(ctx, c).mayMatch(key) {
		return nil
	}
	return wildcardError("key", key, "replace it with "+flagText("prefix", strings.TrimRight(key, "*"))+", and try that with --dry-run first")
}

// isMissingPattern reports whether a key looks like a pattern, and does not exist.
func isMissingPattern(ctx context.Context, c *client.Client, key string, opts []client.Option) bool {
	if !likeAPattern.MatchString(key) {
		return false
	}
	_, err := c.Head(ctx, key, opts...)
	return errors.Is(err, client.ErrNotFound) // A token may be allowed to delete but not to read, so other errors do not count.
}

// checkWatch returns an error if a new watch was meant as a pattern, and no key begins with its text. It is about keys that
// may not exist yet, so a final * needs no match.
func checkWatch(ctx context.Context, c *client.Client, opts client.WatchOptions) error {
	text := opts.Prefix + opts.Key
	if opts.Cursor != "" || !likeAPattern.MatchString(text) {
		return nil
	}
	if !strings.HasSuffix(text, "*") && !listerOf(ctx, c).mayMatch(text) {
		return nil
	}
	if listerOf(ctx, c).hasAny(text) { // After a failure, the watch reports its own error.
		return nil
	}
	return usageError{fmt.Errorf("%q selects nothing, because watch has no wildcards; pass the text before the wildcard as PREFIX", text)}
}

// wildcardError explains that a key or prefix is no pattern. asPrefix is the advice for a pattern that a prefix can replace.
func wildcardError(kind, text, asPrefix string) error {
	advice := "to list keys by pattern, use thunderdb keys " + flagText("match", text)
	if literal := strings.TrimRight(text, "*"); literal != "" && !strings.ContainsAny(literal, wildcards) {
		advice = asPrefix + "; " + advice
	}
	return usageError{fmt.Errorf("the %s %q selects nothing, because a %[1]s has no wildcards; %[3]s", kind, text, advice)}
}
