package kv

import (
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// stamp returns the reading of a clock at this Unix millisecond, with a counter.
func stamp(ms int64, counter int) uint64 { return uint64(ms)<<counterBits + uint64(counter) }

func next(t interface{ Fatal(...any) }, c *Clock, n int) uint64 {
	first, err := c.Next(n)
	if err != nil {
		t.Fatal(err)
	}
	return first
}

// Each timestamp exceeds all earlier ones and is not behind the wall clock, however the wall clock jumps and whatever
// timestamps are observed.
func TestClockNeverGoesBack(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		wall := int64(1_700_000_000_000)
		c := NewClock(func() time.Time { return time.UnixMilli(wall) })
		var highest uint64
		t.Repeat(map[string]func(*rapid.T){
			"": func(t *rapid.T) {
				if c.Last() != highest || c.Now() != wall {
					t.Fatalf("Last() = %x, want %x; Now() = %d, want %d", c.Last(), highest, c.Now(), wall)
				}
			},
			"wall": func(t *rapid.T) {
				wall += rapid.Int64Range(-5000, 5000).Draw(t, "by")
			},
			"observe": func(t *rapid.T) {
				other := stamp(wall+rapid.Int64Range(-5000, 7000).Draw(t, "ahead"), rapid.IntRange(0, 1<<16-1).Draw(t, "counter"))
				c.Observe(other)
				if other <= stamp(wall+maxDrift.Milliseconds(), 0) { // A timestamp further ahead is ignored.
					highest = max(highest, other)
				}
			},
			"next": func(t *rapid.T) {
				n := rapid.IntRange(1, 100_000).Draw(t, "n")
				first := next(t, c, n)
				if first <= highest || first < stamp(wall, 0) {
					t.Fatalf("Next(%d) = %x; want above the last timestamp %x and at least the wall clock %x",
						n, first, highest, stamp(wall, 0))
				}
				highest = first + uint64(n) - 1
			},
		})
	})
}

func TestClockGivesConcurrentCallersUniqueRisingTimestamps(t *testing.T) {
	t.Parallel()
	const goroutines, calls = 4, 20_000
	c := NewClock(func() time.Time { return time.UnixMilli(1000) })
	var group sync.WaitGroup
	given := make([][]uint64, goroutines)
	for g := range goroutines {
		group.Go(func() {
			for range calls {
				first, err := c.Next(2)
				if err != nil {
					t.Error(err)
				}
				given[g] = append(given[g], first, first+1)
				c.Observe(first)
			}
		})
	}
	group.Wait()
	for _, readings := range given {
		if !slices.IsSorted(readings) {
			t.Error("the readings of a goroutine do not rise")
		}
	}
	all := slices.Sorted(slices.Values(slices.Concat(given...)))
	if n := len(slices.Compact(slices.Clone(all))); n != len(all) {
		t.Errorf("%d readings were given twice", len(all)-n)
	}
}

func TestClockCounterOverflowsIntoTheMilliseconds(t *testing.T) {
	t.Parallel()
	c := NewClock(func() time.Time { return time.UnixMilli(1000) })
	next(t, c, 1<<counterBits)
	if got, want := next(t, c, 1), stamp(1001, 0); got != want {
		t.Errorf("Next = %x, want %x", got, want)
	}
}

// A machine that has lost its time must issue low timestamps, not the highest possible ones.
func TestClockDoesNotWrapAroundBefore1970(t *testing.T) {
	t.Parallel()
	c := NewClock(func() time.Time { return time.UnixMilli(-5) })
	if got := next(t, c, 1); got != 1 {
		t.Errorf("Next = %x, want 1", got)
	}
}

// A clock that restarts at the ceiling exceeds all earlier timestamps, even if the wall clock was set back.
func TestClockStopsAtItsCeilingAndRestartsAboveIt(t *testing.T) {
	t.Parallel()
	wall := int64(1_700_000_000_000)
	follow := func() time.Time { return time.UnixMilli(wall) }
	c := NewClock(follow)
	c.Limit(wall + 10)
	last := next(t, c, 100)
	wall += 10
	if got, err := c.Next(1); !errors.Is(err, ErrClockCeiling) {
		t.Errorf("Next at the ceiling = %x, %v, want ErrClockCeiling", got, err)
	}
	c.Limit(wall + 10)
	last = max(last, next(t, c, 1))

	wall -= 300_000
	again := NewClock(follow)
	again.Begin(wall + 300_010)
	if got := next(t, again, 1); got <= last {
		t.Errorf("after a restart Next = %x, not above %x", got, last)
	}
}
