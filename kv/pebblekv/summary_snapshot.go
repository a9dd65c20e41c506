package pebblekv

import (
	"cmp"
	"context"
	"errors"

	"github.com/cockroachdb/pebble/v2"

	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/kv"
)

var _ derived.Snapshotter = summaries{}

// Snapshot implements [derived.Snapshotter].
func (s summaries) Snapshot(ctx context.Context, partitions []int, use func(derived.Snapshot) error) error {
	return s.store.useBesideClaims(ctx, func(e *engine) error {
		taken := summarySnapshot{engine: e, summaries: make(map[int]derived.Summary, len(partitions)), claims: map[string]*waitingClaim{}}
		err := e.sums.PausedContext(ctx, func() {
			taken.entries = e.db.NewSnapshot()
			for _, p := range partitions {
				if held, built := e.visibleSummary(p, taken.claims); built && e.gate.Check(ctx, p) == nil {
					taken.summaries[p] = held
				}
			}
		})
		if err != nil {
			return err
		}
		defer taken.entries.Close()
		if err := e.trusted(); err != nil {
			return err
		}
		return use(&taken)
	})
}

// summarySnapshot implements [derived.Snapshot].
type summarySnapshot struct {
	engine    *engine
	entries   *pebble.Snapshot
	summaries map[int]derived.Summary
	claims    map[string]*waitingClaim // those of the summaries
	key       []byte                   // a reused buffer for Pebble keys
}

func (s *summarySnapshot) Summary(partition int) (derived.Summary, bool) {
	held, ok := s.summaries[partition]
	return held, ok
}

func (s *summarySnapshot) Entry(ctx context.Context, key []byte) (kv.Entry, error) {
	e := s.engine
	if err := cmp.Or(ctx.Err(), e.gate.CheckKey(ctx, key)); err != nil {
		return kv.Entry{}, err
	}
	if c := s.claims[string(key)]; c != nil {
		return kv.Entry{Key: key, Version: c.Version}, e.trusted()
	}
	expected := e.largeReads.Expected(key)
	if err := e.largeReads.Enter(ctx, expected); err != nil {
		return kv.Entry{}, err
	}
	defer e.largeReads.Leave(expected)
	s.key = appendEntryKey(s.key[:0], kv.Partition(key, e.partitions), key)
	data, closer, err := s.entries.Get(s.key)
	if errors.Is(err, pebble.ErrNotFound) {
		return kv.Entry{}, cmp.Or(e.trusted(), kv.ErrNotFound)
	}
	if err != nil {
		return kv.Entry{}, e.mapError("get", err)
	}
	defer closer.Close()
	s.engine.meter.prompt.Add(int64(len(s.key) + len(data)))
	e.largeReads.Record(key, len(data))
	found, err := kv.ParseEntry(data)
	if err != nil {
		return kv.Entry{}, e.corrupt(err)
	}
	return kv.Entry{Key: key, Version: found.Version, Expires: found.Expires, Deleted: found.Deleted}, e.trusted()
}
