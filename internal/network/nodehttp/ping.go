package nodehttp

import "context"

type pingFirstKey struct{}

// WithPingFirst makes a client with several addresses send writes under ctx only to nodes that have answered it before,
// at the cost of one ping per node. A frozen node still accepts connections, so every run of a short-lived program
// would otherwise send its write there, and could not repeat it.
func WithPingFirst(ctx context.Context) context.Context {
	return context.WithValue(ctx, pingFirstKey{}, true)
}

// WithoutPingFirst undoes [WithPingFirst].
func WithoutPingFirst(ctx context.Context) context.Context {
	return context.WithValue(ctx, pingFirstKey{}, nil)
}

// PingsFirst reports whether ctx derives from [WithPingFirst].
func PingsFirst(ctx context.Context) bool { return ctx.Value(pingFirstKey{}) != nil }
