package fakes

import (
	"bytes"
	"context"
	"encoding/binary"
	"maps"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/kv"
)

// This file is the reference implementation of [derived.Index], for tests and simulations.

// Index answers by scanning. A store that embeds it is found by [derived.IndexOf].
type Index struct {
	Scanner kv.Scanner
	// Coverage is the result of CoveredSince. It is also called before each visit, so it can interrupt a scan. If it
	// is nil, everything is covered.
	Coverage func() (since uint64, ok bool)
}

var _ derived.IndexSource = Index{}

// ChangeIndex returns x.
func (x Index) ChangeIndex() derived.Index { return x }

// SetReach does nothing, because Coverage decides.
func (Index) SetReach(time.Duration) {}

// CoveredSince implements [derived.Index].
func (x Index) CoveredSince() (since uint64, ok bool) {
	if x.Coverage == nil {
		return 0, true
	}
	return x.Coverage()
}

func (x Index) covers(since uint64) bool {
	oldest, ok := x.CoveredSince()
	return ok && since >= oldest
}

// ScanSince implements [derived.Index].
func (x Index) ScanSince(ctx context.Context, partition int, from, end []byte, since uint64, visit func(*kv.Entry) bool) error {
	return x.ScanSinceOrVolatile(ctx, partition, from, end, since, func(e *kv.Entry) bool {
		return e.Version.Time < since || visit(e)
	})
}

// ScanSinceOrVolatile implements [derived.Index].
func (x Index) ScanSinceOrVolatile(ctx context.Context, partition int, from, end []byte, since uint64, visit func(*kv.Entry) bool) error {
	covered := x.covers(since)
	if !covered {
		return derived.ErrNotCovered
	}
	err := kv.ScanRange(ctx, x.Scanner, partition, from, end, func(e *kv.Entry) bool {
		if e.Version.Time < since && !derived.Volatile(e) {
			return true
		}
		covered = x.covers(since)
		return covered && visit(e)
	})
	if err == nil && !covered {
		return derived.ErrNotCovered
	}
	return err
}

// ScanTombstones implements [derived.Index].
func (x Index) ScanTombstones(ctx context.Context, partition int, cursor []byte, before int64, visit func(*kv.Entry) bool) ([]byte, error) {
	if _, ok := x.CoveredSince(); !ok {
		return nil, derived.ErrNotCovered
	}
	byPosition := map[string]*kv.Entry{}
	err := x.Scanner.Scan(ctx, partition, nil, func(e *kv.Entry) bool {
		if e.Deleted && derived.DeadSince(e) < before {
			tombstone := *e
			tombstone.Key = bytes.Clone(e.Key)
			dead := binary.BigEndian.AppendUint64(nil, uint64(derived.DeadSince(e)))
			byPosition[string(dead)+string(e.Key)] = &tombstone
		}
		return true
	})
	if err != nil {
		return nil, err
	}
	for _, position := range slices.Sorted(maps.Keys(byPosition)) {
		if _, ok := x.CoveredSince(); !ok {
			return nil, derived.ErrNotCovered
		}
		if position >= string(cursor) && !visit(byPosition[position]) {
			return []byte(position), nil
		}
	}
	return nil, nil
}
