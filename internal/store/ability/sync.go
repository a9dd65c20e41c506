package ability

import "context"

// SyncSkipper is a store whose Apply does not wait for the disk if its context is from [WithoutSync]. A crash can lose
// such a write until the store's next sync.
type SyncSkipper interface {
	// SkipsSyncs only marks the type.
	SkipsSyncs()
}

type withoutSyncKey struct{}

// WithoutSync returns a context for writes that other replicas have made durable. The option travels in the context
// because [kv.Store] is a public interface.
func WithoutSync(ctx context.Context) context.Context {
	return context.WithValue(ctx, withoutSyncKey{}, true)
}

// IsWithoutSync reports whether ctx is from [WithoutSync].
func IsWithoutSync(ctx context.Context) bool { return ctx.Value(withoutSyncKey{}) != nil }
