// Package headroom marks writes that a full store accepts beyond its limit for clients.
//
// To stay balanced, a join also moves a few partitions between existing members, typically 1% of a
// member's data and up to about 6% with zones. They must take these before they can delete anything.
package headroom

import "context"

type key struct{}

// Allow returns a context whose writes may use the headroom.
func Allow(ctx context.Context) context.Context { return context.WithValue(ctx, key{}, true) }

// Allowed reports whether writes under ctx may use the headroom.
func Allowed(ctx context.Context) bool { return ctx.Value(key{}) != nil }

type requiredKey struct{}

// Require returns a context whose writes may also go beyond the headroom, because no space can be freed
// without them. They must be few and small.
func Require(ctx context.Context) context.Context {
	return context.WithValue(Allow(ctx), requiredKey{}, true)
}

// Required reports whether ctx comes from [Require].
func Required(ctx context.Context) bool { return ctx.Value(requiredKey{}) != nil }
