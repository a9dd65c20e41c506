package pebblekv

import (
	"errors"
	"math"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/thunderdb/thunderdb/kv"
)

func TestScanContinuesIfTheDiskFillsUp(t *testing.T) {
	t.Parallel()
	keys := []string{"a", "b", "b\x00", "c"}
	for _, fullAt := range []string{"a", "b", "c"} {
		t.Run(fullAt, func(t *testing.T) {
			t.Parallel()
			full := &injector{err: syscall.ENOSPC, many: math.MaxInt32}
			full.off.Store(true)
			cfg := small("/store", errorfs.Wrap(vfs.NewMem(), full))
			cfg.partitions = 1
			cfg.pace.readPatience = time.Hour
			s := mustOpen(t, cfg)
			defer s.Close()
			for _, key := range keys {
				if err := put(s, kv.Entry{Key: []byte(key), Version: kv.Version{Time: 1}}); err != nil {
					t.Fatal(err)
				}
			}

			var visited []string
			err := s.Scan(t.Context(), 0, nil, func(e *kv.Entry) bool {
				visited = append(visited, string(e.Key))
				if string(e.Key) == fullAt {
					full.off.Store(false)
					if err := put(s, wideEntry(0, 10)); !errors.Is(err, kv.ErrFull) {
						t.Errorf("a write on the full disk: got %v, want ErrFull", err)
					}
				}
				return true
			})
			if err != nil || !slices.Equal(visited, keys) {
				t.Errorf("the scan visited %q and returned %v, want %q", visited, err, keys)
			}
		})
	}
}
