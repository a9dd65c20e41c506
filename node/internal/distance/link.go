// Package distance estimates the network round trips from a node to its peers, without the delays that load
// adds. Package node/peer supplies the measurements. The estimates only choose between ways of getting the
// same result, so a wrong one costs time and never correctness.
package distance

import (
	"cmp"
	"sync"
	"sync/atomic"
	"time"
)

// A link's distance is its shortest recent round trip:
//
//  1. Any shorter round trip lowers it at once.
//  2. It rises to the shortest round trip of a period only if that was also a common one. A longer route adds
//     the same time to every round trip, whereas waits for a CPU vary widely.
//  3. It is forgotten if the link is not measured, so that reads try a distant peer again.
const (
	// Distant is the round trip from which waiting for a frame in flight costs more than sending another.
	Distant = 500 * time.Microsecond

	period      = 15 * time.Second
	forgetAfter = 5 * time.Minute
	// A round trip is common if at least minSimilar samples, and one in similarOneIn, are similar to it.
	minSimilar   = 3
	similarOneIn = 4
)

// Link estimates the distance to one peer. The zero value is ready to use. It is safe for concurrent use.
type Link struct {
	distance atomic.Int64 // It is in nanoseconds, and 0 while unknown. It is written under mu.
	// tentative is the shortest recent round trip, even if it is not common. It ranks a peer of unknown distance,
	// which would otherwise attract all reads for as long as its round trips are erratic. It is written under mu.
	tentative atomic.Int64

	mu      sync.Mutex // It guards the fields below.
	sampled time.Time  // It is when Sample was last called.
	current samples
}

// samples describes the round trips of one period.
type samples struct {
	began    time.Time
	shortest time.Duration
	count    int
	similar  int // It counts the samples that are similar to shortest.
}

func isSimilar(roundTrip, shortest time.Duration) bool { return roundTrip <= shortest*3/2 }

func (s *samples) shortestIsCommon() bool {
	return s.similar >= minSimilar && s.similar*similarOneIn >= s.count
}

// Distance returns the link's round trip without load, or 0 if it is unknown.
func (l *Link) Distance() time.Duration { return time.Duration(l.distance.Load()) }

// rank returns the round trip by which the peer is compared with others, or 0 if it has too few samples.
func (l *Link) rank() time.Duration { return cmp.Or(l.Distance(), time.Duration(l.tentative.Load())) }

// Sample records the round trip of a request that waits for no fsync and no third node.
func (l *Link) Sample(now time.Time, roundTrip time.Duration) {
	if !l.mu.TryLock() { // A busy link has samples to spare.
		return
	}
	defer l.mu.Unlock()
	l.bound(now, roundTrip)
	l.sampled = now
	s := &l.current
	s.count++
	if isSimilar(roundTrip, s.shortest) {
		s.similar++
	}
	if l.Distance() == 0 && s.count >= minSimilar {
		l.tentative.Store(int64(s.shortest))
	}

	periodEnded := now.Sub(s.began) >= period && s.count >= minSimilar
	credible := s.shortest < Distant || s.shortestIsCommon()
	if credible && (periodEnded || l.Distance() == 0) {
		l.distance.Store(int64(s.shortest))
	}
	if periodEnded {
		*s = samples{}
	}
}

// Bound records the round trip of any other request. It can only lower the distance.
func (l *Link) Bound(now time.Time, roundTrip time.Duration) {
	if !l.mu.TryLock() {
		return
	}
	defer l.mu.Unlock()
	l.bound(now, roundTrip)
}

// bound applies rule 1. The caller holds mu.
func (l *Link) bound(now time.Time, roundTrip time.Duration) {
	roundTrip = max(1, roundTrip) // A coarse clock can measure 0, which means unknown.
	if roundTrip < l.Distance() {
		l.distance.Store(int64(roundTrip))
	}
	s := &l.current
	if s.shortest == 0 {
		*s = samples{began: now, shortest: roundTrip}
	}
	if !isSimilar(s.shortest, roundTrip) {
		s.similar = 0
	}
	s.shortest = min(s.shortest, roundTrip)
}

// expire applies rule 3.
func (l *Link) expire(now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.rank() != 0 && now.Sub(l.sampled) >= forgetAfter {
		l.distance.Store(0)
		l.tentative.Store(0)
		l.current = samples{}
	}
}
