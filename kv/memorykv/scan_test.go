package memorykv

import (
	"context"
	"errors"
	"testing"

	"github.com/thunderdb/thunderdb/kv"
)

func TestScanFailsOnABadPartitionCancellationOrClose(t *testing.T) {
	t.Parallel()
	m := newMemory(t, Options{Partitions: 2})
	for i := range 1000 {
		put(t, m, kv.Entry{Key: nthKey(i), Version: kv.Version{Time: 1}})
	}
	for _, partition := range []int{-1, 2} {
		if err := m.Scan(t.Context(), partition, nil, func(*kv.Entry) bool { return true }); err == nil {
			t.Errorf("a scan of partition %d does not fail", partition)
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	visited := 0
	scan := func(then func()) error {
		visited = 0
		return m.Scan(ctx, 1, nil, func(*kv.Entry) bool {
			visited++
			if visited == 1 {
				then()
			}
			return true
		})
	}
	if err := scan(cancel); !errors.Is(err, context.Canceled) || visited > scanEntries {
		t.Errorf("a canceled scan visited %d entries and returned %v; want at most %d and context.Canceled", visited, err, scanEntries)
	}
	ctx = t.Context()
	if err := scan(func() { m.Close() }); !errors.Is(err, kv.ErrClosed) || visited > scanEntries {
		t.Errorf("a scan of a store that was closed visited %d entries and returned %v; want at most %d and ErrClosed",
			visited, err, scanEntries)
	}
}
