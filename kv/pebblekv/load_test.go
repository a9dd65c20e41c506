package pebblekv

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

func TestEndlessPipelinedWritesAreNoLoad(t *testing.T) {
	t.Parallel()
	const rate = 100_000
	for name, c := range map[string]struct {
		keys int64
		ends time.Duration
	}{
		"overwrites": {1_000_000, 30 * time.Second},
		"new keys":   {1 << 40, longestLoad},
	} {
		var d loadDetector
		var last time.Duration
		start := time.Now()
		for at := time.Duration(0); at < time.Hour; at += time.Second {
			if d.doubles(start.Add(at), min(c.keys, rate*int64(at.Seconds()))) {
				last = at
			}
		}
		if last == 0 || last > c.ends {
			t.Errorf("%s count as a load until %v, want at most %v", name, last, c.ends)
		}
	}
}

func TestLoadIsNotIndexedAndIsCachedAfterwards(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		cfg, err := Options{FS: vfs.NewMem(), Partitions: 4}.config("store")
		must(t, err)
		s := openIndexed(t, cfg)
		const keys = 2 * minLoad
		for first := 0; first < keys; first += pieceKeys {
			time.Sleep(200 * time.Millisecond)
			s.write(time.Since(s.start), first, pieceKeys, 8)
		}
		s.wantChanges(0, notCovered)
		if records := countRecords(t, s.e, changeKeys); records > keys*3/4 {
			t.Errorf("%d keys have left %d change records", keys, records)
		}
		cached := func() (count int) {
			for n := keys - 100; n < keys; n++ {
				if _, found := s.GetCachedVersion(benchEntry(uint64(n), 8).Key); found {
					count++
				}
			}
			return count
		}
		during := cached()
		time.Sleep(2 * preloadDelay)
		if after := cached(); during != 0 || after < 50 {
			t.Errorf("%d of the last 100 keys are cached during the load, and %d after it", during, after)
		}
		s.write(time.Since(s.start), 0, 10, 8)
		s.wantChanges(time.Since(s.start), 10)
	})
}
