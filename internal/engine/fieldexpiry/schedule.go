package fieldexpiry

import (
	"maps"
	"math"
	"slices"
	"sync"
)

// keyOverhead is about the memory that a scheduled key takes beyond its bytes.
const keyOverhead = 64

// schedule says when to look at each key, in Unix milliseconds. If it outgrows its memory it keeps the
// earliest keys, and a scan of the store finds the others in time. It is safe for concurrent use.
type schedule struct {
	mu           sync.Mutex
	at           map[string]int64
	bytes, limit int
	earliest     int64 // no key is due before then
	horizon      int64 // keys that are due from then on may be missing
}

func newSchedule(limit int) *schedule { return &schedule{at: map[string]int64{}, limit: limit} }

// add schedules a key, unless it is scheduled earlier.
func (s *schedule) add(key []byte, at int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	old, known := s.at[string(key)]
	if known && old <= at {
		return
	}
	if s.at[string(key)], s.earliest = at, min(s.earliest, at); !known {
		s.bytes += len(key) + keyOverhead
	}
	if s.bytes > s.limit {
		s.halve()
	}
}

// halve drops the later half of the keys.
func (s *schedule) halve() {
	times := slices.Sorted(maps.Values(s.at))
	keep := len(times) / 2
	middle := times[keep]
	ties := keep - slices.Index(times, middle) // that stay
	for key, at := range s.at {
		if at == middle && ties > 0 {
			ties--
		} else if at >= middle {
			s.remove(key)
		}
	}
	s.horizon = min(s.horizon, middle)
}

func (s *schedule) remove(key string) {
	delete(s.at, key)
	s.bytes -= len(key) + keyOverhead
}

// take removes and returns the keys that are due.
func (s *schedule) take(now int64) (keys [][]byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if now < s.earliest {
		return nil
	}
	s.earliest = math.MaxInt64
	for key, at := range s.at {
		if at > now {
			s.earliest = min(s.earliest, at)
			continue
		}
		keys = append(keys, []byte(key))
		s.remove(key)
	}
	return keys
}

// lacks records that keys which are due from some time on may be missing.
func (s *schedule) lacks(from int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.horizon = min(s.horizon, from)
}

// refill reports whether a key that is due may be missing. The caller must then add all keys again.
func (s *schedule) refill(now int64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if now < s.horizon {
		return false
	}
	s.horizon = math.MaxInt64
	return true
}
