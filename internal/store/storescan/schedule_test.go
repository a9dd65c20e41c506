package storescan

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/thunderdb/thunderdb/kv"
)

func TestKeepsTheEarliestTimerOfAKey(t *testing.T) {
	t.Parallel()
	s := NewSchedule[string](1<<20, 4)
	for _, at := range []int64{30, 10, 20} {
		s.Add([]byte("k"), Timer[string]{at, fmt.Sprint(at)}, 0)
	}
	early := s.TakeKeys(9)
	due := s.TakeKeys(10)
	again := s.TakeKeys(99)
	if len(early) != 0 || len(due) != 1 || len(again) != 0 || s.bytes != 0 {
		t.Fatalf("took %v, %v and %v, and %d bytes remain", early, due, again, s.bytes)
	}
	if string(due[0].Key) != "k" || due[0].Timer != (Timer[string]{10, "10"}) {
		t.Errorf("took %v", due[0])
	}
}

func TestDistantTimersFallBackToScans(t *testing.T) {
	t.Parallel()
	const maxBytes = 8 << 20
	s := NewSchedule[int](maxBytes, 1)
	if len(s.TakeScans(0, 0)) != 1 {
		t.Fatal("there is no first scan")
	}
	for i := range 10_000 {
		s.Add(fmt.Appendf(nil, "%01000d", i), Timer[int]{At: 10 * soon}, 0)
	}
	for _, at := range []int64{20, 10, 30} {
		s.Add([]byte("near"), Timer[int]{At: at}, 0)
	}
	if due := s.TakeKeys(10); len(due) != 1 || string(due[0].Key) != "near" || due[0].At != 10 {
		t.Errorf("distant timers have displaced a near one: %d are due", len(due))
	}
	early := s.TakeScans(0, 10*soon-1)
	due := s.TakeScans(0, 10*soon)
	if len(early) != 0 || len(due) != 1 {
		t.Errorf("scans: %v, then %v", early, due)
	}
	if kept := len(s.TakeKeys(10 * soon)); kept == 0 || kept*1000 > maxBytes/2 || s.bytes != 0 {
		t.Errorf("%d timers; %d bytes left", kept, s.bytes)
	}
}

func TestFullScheduleAsksForAScanBeforeItMissesAKey(t *testing.T) {
	t.Parallel()
	const keys, limit = 500, 40 * TimerBytes
	for _, partitions := range []int{1, 16} {
		for _, times := range []int64{1, 7, 1000} {
			s := NewSchedule[int](limit, partitions)
			random := rand.New(rand.NewPCG(1, 1))
			stored := map[string]int64{}
			for i := range keys {
				stored[fmt.Sprint(i)] = 1 + random.Int64N(times)
			}
			scans := 0
			for now := int64(0); now <= times; now++ {
				for again := true; again; {
					due := s.TakeScans(0, now)
					scans += len(due)
					again = len(due) > 0
					for key, at := range stored {
						if slices.Contains(due, kv.Partition([]byte(key), partitions)) {
							s.Add([]byte(key), Timer[int]{At: at}, now)
						}
						if s.bytes > limit {
							t.Fatalf("the schedule has %d bytes", s.bytes)
						}
					}
					for _, timer := range s.TakeKeys(now) {
						delete(stored, string(timer.Key))
					}
				}
				for key, at := range stored {
					if at <= now {
						t.Fatalf("%d partitions, %d times: %s was due at %d", partitions, times, key, at)
					}
				}
			}
			if scans > partitions*(keys/15) {
				t.Errorf("%d partitions, %d times: %d scans", partitions, times, scans)
			}
		}
	}
}

func TestScansAreTakenOnceAndInCyclicOrder(t *testing.T) {
	t.Parallel()
	s := NewSchedule[int](1<<20, 4)
	expect := func(first int, now int64, want ...int) {
		t.Helper()
		if got := s.TakeScans(first, now); !slices.Equal(got, want) {
			t.Errorf("from %d at %d: got %v, want %v", first, now, got, want)
		}
	}
	expect(2, 0, 2, 3, 0, 1)
	s.Rescan(10, 1, 3)
	s.Rescan(20, 1)
	expect(0, 9)
	expect(4, 10, 1, 3)
	expect(0, 99)
}

func TestResetDropsTimers(t *testing.T) {
	t.Parallel()
	s := NewSchedule[int](1<<20, 2)
	s.Add([]byte("before"), Timer[int]{At: 1}, 0)
	s.Reset(0)
	s.Add([]byte("ignored"), Timer[int]{At: 1}, 0)
	s.Rescan(1, 1)
	s.Reset(3)
	if due := s.TakeKeys(1); len(due) != 0 || s.bytes != 0 {
		t.Errorf("%v and %d bytes remain", due, s.bytes)
	}
	if due := s.TakeScans(0, 0); len(due) != 3 {
		t.Errorf("%v are due for a scan", due)
	}
}
