package derived

import "context"

// AwaitSummary returns a partition's summary, and builds it first if necessary, so that all callers share one scan. store
// may be nil. If built is false, the caller must scan the partition, which also reports any damage or the end of ctx.
func AwaitSummary(ctx context.Context, store Summaries, partition int) (s Summary, built bool) {
	if store == nil {
		return Summary{}, false
	}
	s, built = store.Summary(partition)
	if built || ctx.Err() != nil || store.Build(ctx, partition) != nil {
		return s, built
	}
	return store.Summary(partition)
}
