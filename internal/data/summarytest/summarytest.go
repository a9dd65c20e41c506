// Package summarytest gives any store summaries, for tests of the code that uses them.
package summarytest

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"sync/atomic"

	"github.com/thunderdb/thunderdb/internal/data/collection"
	"github.com/thunderdb/thunderdb/internal/vocab/claim"
	"github.com/thunderdb/thunderdb/internal/vocab/summary"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/kv/memorykv"
)

// Summaries computes each answer by a scan, so it need not be told about writes. It is safe for concurrent use.
type Summaries struct {
	store      kv.Scanner
	partitions []partition
}

type partition struct {
	unbuilt     atomic.Bool
	latestEnded atomic.Int64 // As in the disk store, only Verify lowers it.
}

var _ summary.Store = (*Summaries)(nil)

// New returns the summaries of a store, which are all built.
func New(store kv.Scanner, partitions int) *Summaries {
	return &Summaries{store: store, partitions: make([]partition, partitions)}
}

// Drop discards a partition's summary until Build is called.
func (s *Summaries) Drop(partition int) { s.partitions[partition].unbuilt.Store(true) }

// Summary implements [summary.Store].
func (s *Summaries) Summary(partition int) (found summary.Summary, built bool) {
	p := &s.partitions[partition]
	if p.unbuilt.Load() {
		return summary.Summary{}, false
	}
	found.LatestEnded = p.latestEnded.Load()
	err := s.store.Scan(context.Background(), partition, nil, func(e *kv.Entry) bool {
		found.Add(e, isTimed(*e))
		return true
	})
	p.latestEnded.Store(found.LatestEnded)
	return found, err == nil
}

// Build implements [summary.Store].
func (s *Summaries) Build(_ context.Context, partition int) error {
	s.partitions[partition].unbuilt.Store(false)
	return nil
}

// Verify implements [summary.Store].
func (s *Summaries) Verify(ctx context.Context, partition int) error {
	s.partitions[partition].latestEnded.Store(0)
	return s.Build(ctx, partition)
}

// Timed implements [summary.Store].
func (s *Summaries) Timed(ctx context.Context, partition int, visit func(*kv.Entry) bool) error {
	if s.partitions[partition].unbuilt.Load() {
		return summary.ErrNotBuilt
	}
	return s.store.Scan(ctx, partition, nil, func(e *kv.Entry) bool { return !isTimed(*e) || visit(e) })
}

func isTimed(e kv.Entry) bool {
	if claim.Is(&e) {
		return true
	}
	claim.Unwrap(&e)
	return !e.Deleted && collection.FirstFieldExpiry(&e) != 0
}

// Expiring implements [summary.Store].
func (s *Summaries) Expiring(ctx context.Context, until int64, visit func(key []byte, expires int64) bool) error {
	var due []kv.Entry
	for p := range s.partitions {
		err := s.store.Scan(ctx, p, nil, func(e *kv.Entry) bool {
			if !e.Deleted && !e.Live(until) {
				due = append(due, kv.Entry{Key: bytes.Clone(e.Key), Expires: e.Expires})
			}
			return true
		})
		if err != nil {
			return err
		}
	}
	slices.SortStableFunc(due, func(a, b kv.Entry) int { return cmp.Compare(a.Expires, b.Expires) })
	for _, e := range due {
		if !visit(e.Key, e.Expires) {
			break
		}
	}
	return nil
}

// Store is a memory store with summaries, which counts its other scans.
type Store struct {
	*memorykv.Store
	// Kept is what [summary.Of] returns.
	Kept  summary.Store
	Scans atomic.Int64
}

// Summaries implements [summary.Source].
func (s *Store) Summaries() summary.Store { return s.Kept }

// Scan implements [kv.Scanner].
func (s *Store) Scan(ctx context.Context, partition int, from []byte, visit func(*kv.Entry) bool) error {
	s.Scans.Add(1)
	return s.Store.Scan(ctx, partition, from, visit)
}

// Full is the summaries of a store whose disk is full.
type Full struct{ *Summaries }

// Build implements [summary.Store].
func (Full) Build(context.Context, int) error { return kv.ErrFull }
