package sizing

import "context"

// The code in headroom*.go marks writes that a full store accepts beyond its limit for clients.
//
// To stay balanced, a join also moves a few partitions between existing members, typically 1% of a
// member's data and up to about 6% with zones. They must take these before they can delete anything.

type headroomKey struct{}

// AllowHeadroom returns a context whose writes may use the headroom.
func AllowHeadroom(ctx context.Context) context.Context {
	return context.WithValue(ctx, headroomKey{}, true)
}

// HeadroomAllowed reports whether writes under ctx may use the headroom.
func HeadroomAllowed(ctx context.Context) bool { return ctx.Value(headroomKey{}) != nil }

type requiredKey struct{}

// RequireWrite returns a context whose writes may also go beyond the headroom, because no space can be freed
// without them. They must be few and small.
func RequireWrite(ctx context.Context) context.Context {
	return context.WithValue(AllowHeadroom(ctx), requiredKey{}, true)
}

// WriteRequired reports whether ctx comes from [RequireWrite].
func WriteRequired(ctx context.Context) bool { return ctx.Value(requiredKey{}) != nil }
