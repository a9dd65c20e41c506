// Package listfilter lets the command line add a pattern and further separators to the listings of package client,
// whose API has neither.
package listfilter

import (
	"context"
	"net/url"
)

type patternKey struct{}

// Match returns a context under which a listing asks the node for the keys that match a glob pattern.
func Match(ctx context.Context, pattern string) context.Context {
	return context.WithValue(ctx, patternKey{}, pattern)
}

// Apply adds the context's pattern, if it has one, to the query of a listing.
func Apply(ctx context.Context, query url.Values) {
	if pattern, ok := ctx.Value(patternKey{}).(string); ok {
		query.Set("match", pattern)
	}
}

type separatorsKey struct{}

// WithSeparators returns a context under which a listing of one level has further separators. They must differ
// from each other and from the listing's own, and must not be empty.
func WithSeparators(ctx context.Context, separators []string) context.Context {
	return context.WithValue(ctx, separatorsKey{}, separators)
}

// Separators returns the context's further separators.
func Separators(ctx context.Context) []string {
	separators, _ := ctx.Value(separatorsKey{}).([]string)
	return separators
}
