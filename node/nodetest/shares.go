package nodetest

import (
	"context"
	"errors"
	"sync"

	"github.com/thunderdb/thunderdb/kv"
)

// applyInShares imitates the disk store on a machine with many CPUs. The shares are stored in any order, and a crash may keep any of them.
func (s *store) applyInShares(ctx context.Context, entries []kv.Entry, done []kv.Applied) (failure error) {
	indexes := make([][]int, s.shares)
	for i := range entries {
		share := kv.Partition(entries[i].Key, s.shares)
		indexes[share] = append(indexes[share], i)
	}
	errs := make([]error, s.shares)
	var running sync.WaitGroup
	for share := range indexes {
		if len(indexes[share]) > 0 {
			running.Go(func() { errs[share] = s.applyShare(ctx, entries, done, indexes[share]) })
		}
	}
	running.Wait()
	for _, err := range errs {
		if err != nil && (failure == nil || errors.Is(failure, kv.ErrFull)) {
			failure = err
		}
	}
	return failure
}

// applyShare stores the entries at some indexes.
func (s *store) applyShare(ctx context.Context, entries []kv.Entry, done []kv.Applied, indexes []int) error {
	own := make([]kv.Entry, len(indexes))
	for i, index := range indexes {
		own[i] = entries[index]
	}
	applied := make([]kv.Applied, len(own))
	err := s.applyBatch(ctx, own, applied)
	if done != nil {
		for i, index := range indexes {
			done[index] = applied[i]
		}
	}
	return err
}
