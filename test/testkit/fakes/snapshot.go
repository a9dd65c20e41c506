package fakes

import (
	"context"

	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/kv"
)

var _ derived.Snapshotter = (*Summaries)(nil)

// Snapshot implements [derived.Snapshotter] by copying the partitions.
func (s *Summaries) Snapshot(ctx context.Context, partitions []int, use func(derived.Snapshot) error) error {
	copied := snapshot{summaries: map[int]derived.Summary{}, entries: map[string]kv.Entry{}}
	for _, p := range partitions {
		found := derived.Summary{LatestEnded: s.partitions[p].latestEnded.Load()}
		err := s.store.Scan(ctx, p, nil, func(e *kv.Entry) bool {
			found.Add(e, isTimed(*e))
			copied.entries[string(e.Key)] = kv.Entry{Version: e.Version, Expires: e.Expires, Deleted: e.Deleted}
			return true
		})
		if err != nil {
			return err
		}
		if !s.partitions[p].unbuilt.Load() {
			copied.summaries[p] = found
		}
	}
	return use(copied)
}

type snapshot struct {
	summaries map[int]derived.Summary
	entries   map[string]kv.Entry
}

func (s snapshot) Summary(partition int) (derived.Summary, bool) {
	found, ok := s.summaries[partition]
	return found, ok
}

func (s snapshot) Entry(_ context.Context, key []byte) (kv.Entry, error) {
	e, ok := s.entries[string(key)]
	if !ok {
		return kv.Entry{}, kv.ErrNotFound
	}
	e.Key = key
	return e, nil
}
