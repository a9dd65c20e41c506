package fakes

import (
	"bytes"
	"context"
	"slices"

	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
)

// KeyIndex adds the reference implementation of [derived.KeyIndex] to an [Index].
type KeyIndex struct {
	Index
	Partitions int
}

// ScanKeys implements [derived.KeyIndex].
func (x KeyIndex) ScanKeys(ctx context.Context, ranges kv.Ranges, direction derived.Direction, visit func(key []byte) bool) error {
	if len(ranges.Intersect(kv.PrefixRange(namespace.Internal.Key(nil)))) > 0 {
		return derived.ErrNotCovered
	}
	var keys [][]byte
	for partition := range x.Partitions {
		for _, r := range ranges {
			err := kv.ScanRange(ctx, x.Scanner, partition, r.Start, r.End, func(e *kv.Entry) bool {
				keys = append(keys, bytes.Clone(e.Key))
				return true
			})
			if err != nil {
				return err
			}
		}
	}
	slices.SortFunc(keys, direction.Compare)
	for _, key := range keys {
		if _, ok := x.CoveredSince(); !ok {
			return derived.ErrNotCovered
		}
		if !visit(key) {
			break
		}
	}
	return nil
}

// Usable implements [derived.KeyIndex].
func (x KeyIndex) Usable() bool {
	_, isCovered := x.CoveredSince()
	return isCovered
}

// Lookup implements [derived.KeyIndex]. It omits the value whenever it may.
func (x KeyIndex) Lookup(ctx context.Context, key []byte, withValue bool, visit func(e *kv.Entry, size int)) error {
	end := append(bytes.Clone(key), 0)
	return kv.ScanRange(ctx, x.Scanner, kv.Partition(key, x.Partitions), key, end, func(e *kv.Entry) bool {
		found := *e
		if !withValue {
			found.Value = nil
		}
		visit(&found, len(e.Value))
		return false
	})
}
