package peer

import "github.com/thunderdb/thunderdb/node/internal/distance"

// distancesOf returns the pool's table of round-trip times to peers, or a new table if the pool has none. The pool
// of package node has one.
func distancesOf(pool Pool) *distance.Table {
	if measured, ok := pool.(distance.Source); ok {
		return measured.Distances()
	}
	return new(distance.Table)
}

// publishLinks tells the table of distances which peers are up.
func (d *Directory) publishLinks() {
	up := map[string]*distance.Link{}
	for _, c := range d.Clients() {
		up[c.name] = &c.distance
	}
	d.cfg.distances.SetLinks(up)
}

// measure records the round trip of the frame whose last reply has just arrived.
func (s *stream) measure() {
	l := s.lane
	roundTrip := s.heard.Sub(s.watch.asked)
	l.mu.Lock()
	l.window.frameTime.Add(roundTrip)
	l.mu.Unlock()
	answersAtOnce := l.id == ReplicaReads || l.carriesTimedProbes()
	if answersAtOnce && !s.transferring.Load() {
		l.c.distance.Sample(s.heard, roundTrip)
	} else {
		l.c.distance.Bound(s.heard, roundTrip)
	}
}
