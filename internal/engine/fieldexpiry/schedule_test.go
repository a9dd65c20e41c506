package fieldexpiry

import (
	"fmt"
	"math/rand/v2"
	"testing"
)

func TestScheduleKeepsTheEarliestTimeOfAKey(t *testing.T) {
	t.Parallel()
	s := newSchedule(1 << 20)
	for _, at := range []int64{30, 10, 20} {
		s.add([]byte("k"), at)
	}
	if early, due, again := s.take(9), s.take(10), s.take(99); len(early) != 0 || len(due) != 1 || len(again) != 0 || s.bytes != 0 {
		t.Errorf("took %q, %q and %q, and %d bytes remain", early, due, again, s.bytes)
	}
}

func TestFullScheduleAsksForAScanBeforeItMissesAKey(t *testing.T) {
	t.Parallel()
	const keys, limit = 500, 40 * keyOverhead
	for _, times := range []int64{1, 7, 1000} {
		s, random, stored, scans := newSchedule(limit), rand.New(rand.NewPCG(1, 1)), map[string]int64{}, 0
		for i := range keys {
			stored[fmt.Sprint(i)] = 1 + random.Int64N(times)
		}
		for now := int64(0); now <= times; now++ {
			for again := true; again; {
				if again = s.refill(now); again {
					scans++
					for key, at := range stored {
						if s.add([]byte(key), at); s.bytes > limit {
							t.Fatalf("the schedule has %d bytes", s.bytes)
						}
					}
				}
				for _, key := range s.take(now) {
					delete(stored, string(key))
				}
			}
			for key, at := range stored {
				if at <= now {
					t.Fatalf("%d times: %s was due at %d", times, key, at)
				}
			}
		}
		if scans > keys/15 {
			t.Errorf("%d times: %d scans", times, scans)
		}
	}
}
