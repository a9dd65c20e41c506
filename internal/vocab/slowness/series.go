package slowness

import (
	"time"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
)

const (
	// Window is how long a measurement counts.
	Window = 10 * time.Second
	// lateAfter is the shortest delay that counts against a node. Shorter ones are normal on a busy machine.
	lateAfter = 40 * time.Millisecond
	// baselinePeriod is how long a link's shortest round trip is remembered at least, and half of how long at most.
	baselinePeriod = 30 * time.Minute
)

// IsLate reports whether a delay is long enough to count against a node.
func IsLate(delay time.Duration) bool { return delay >= timelimit.Of(lateAfter) }

// Series holds the delays of the last [Window]. The zero value is empty. It is not safe for concurrent use.
type Series struct {
	seconds []second // The oldest is first.
}

// second sums up the delays that were measured within a second of began.
type second struct {
	began time.Time
	sum   time.Duration
	count int
	late  bool
}

// Summary describes a [Series].
type Summary struct {
	// Mean gives each second the same weight, so that nodes which probe at different rates can be compared.
	Mean time.Duration
	// LateSeconds counts the seconds with a late measurement. A single pause counts once, however long it is.
	LateSeconds int
}

// Add records a delay. late says whether it counts against the node.
func (s *Series) Add(now time.Time, delay time.Duration, late bool) {
	s.expire(now)
	if len(s.seconds) == 0 || now.Sub(s.seconds[len(s.seconds)-1].began) >= time.Second {
		s.seconds = append(s.seconds, second{began: now})
	}
	current := &s.seconds[len(s.seconds)-1]
	current.sum += delay
	current.count++
	current.late = current.late || late
}

// Summary describes the window that ends now.
func (s *Series) Summary(now time.Time) Summary {
	s.expire(now)
	var out Summary
	var sum time.Duration
	for _, second := range s.seconds {
		sum += second.sum / time.Duration(second.count)
		if second.late {
			out.LateSeconds++
		}
	}
	out.Mean = sum / time.Duration(max(len(s.seconds), 1))
	return out
}

func (s *Series) expire(now time.Time) {
	for len(s.seconds) > 0 && now.Sub(s.seconds[0].began) > Window {
		s.seconds = s.seconds[1:]
	}
}

// Baseline separates a link's distance from its delays, by remembering its shortest recent round trip. The
// zero value is ready to use. It is not safe for concurrent use.
type Baseline struct {
	began             time.Time     // It is the start of the current period.
	current, previous time.Duration // These are the shortest round trips of two periods.
}

// Delay records a round trip, and returns by how much it exceeds twice the shortest one. The factor allows
// for the jitter of a long link.
func (b *Baseline) Delay(now time.Time, roundTrip time.Duration) time.Duration {
	switch {
	case b.began.IsZero():
		*b = Baseline{began: now, current: roundTrip, previous: roundTrip}
	case now.Sub(b.began) >= baselinePeriod:
		*b = Baseline{began: now, current: roundTrip, previous: b.current}
	default:
		b.current = min(b.current, roundTrip)
	}
	return max(0, roundTrip-2*min(b.current, b.previous))
}
