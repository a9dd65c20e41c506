// Package fakes has simple implementations of storage interfaces, for tests of the code that uses them: [Summaries]
// and [Index] for a store's derived records, [Pages] for large collections, and [Disk] for temporary files.
package fakes

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"sync/atomic"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/internal/store/derived"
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

var _ derived.Summaries = (*Summaries)(nil)

// NewSummaries returns the summaries of a store, which are all built.
func NewSummaries(store kv.Scanner, partitions int) *Summaries {
	return &Summaries{store: store, partitions: make([]partition, partitions)}
}

// Drop discards a partition's summary until Build is called.
func (s *Summaries) Drop(partition int) { s.partitions[partition].unbuilt.Store(true) }

// Summary implements [derived.Summaries].
func (s *Summaries) Summary(partition int) (found derived.Summary, built bool) {
	p := &s.partitions[partition]
	if p.unbuilt.Load() {
		return derived.Summary{}, false
	}
	found.LatestEnded = p.latestEnded.Load()
	err := s.store.Scan(context.Background(), partition, nil, func(e *kv.Entry) bool {
		found.Add(e, isTimed(*e))
		return true
	})
	p.latestEnded.Store(found.LatestEnded)
	return found, err == nil
}

// Build implements [derived.Summaries].
func (s *Summaries) Build(_ context.Context, partition int) error {
	s.partitions[partition].unbuilt.Store(false)
	return nil
}

// Verify implements [derived.Summaries].
func (s *Summaries) Verify(ctx context.Context, partition int) error {
	s.partitions[partition].latestEnded.Store(0)
	return s.Build(ctx, partition)
}

// Timed implements [derived.Summaries].
func (s *Summaries) Timed(ctx context.Context, partition int, visit func(*kv.Entry) bool) error {
	if s.partitions[partition].unbuilt.Load() {
		return derived.ErrNotBuilt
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

// Expiring implements [derived.Summaries].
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

// SummarizedStore is a memory store with summaries, which counts its other scans.
type SummarizedStore struct {
	*memorykv.Store
	// Kept is what [derived.SummariesOf] returns.
	Kept  derived.Summaries
	Scans atomic.Int64
}

var _ derived.SummarySource = (*SummarizedStore)(nil)

// Summaries implements [derived.SummarySource].
func (s *SummarizedStore) Summaries() derived.Summaries { return s.Kept }

// Scan implements [kv.Scanner].
func (s *SummarizedStore) Scan(ctx context.Context, partition int, from []byte, visit func(*kv.Entry) bool) error {
	s.Scans.Add(1)
	return s.Store.Scan(ctx, partition, from, visit)
}

// FullSummaries is the summaries of a store whose disk is full.
type FullSummaries struct{ *Summaries }

// Build implements [derived.Summaries].
func (FullSummaries) Build(context.Context, int) error { return kv.ErrFull }
