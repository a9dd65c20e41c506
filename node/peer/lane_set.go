package peer

import (
	"slices"
	"sync"
	"sync/atomic"
)

// laneSet holds a client's lanes. The first laneCount elements are the default lanes, indexed by Lane. Lanes for
// other channels and for bulk calls are appended on first use. It is safe for concurrent use.
type laneSet struct {
	lanes atomic.Pointer[[]*lane]

	mu     sync.Mutex // guards additions and closed
	closed bool
}

func (s *laneSet) init(c *Client) {
	lanes := make([]*lane, laneCount)
	for i := range lanes {
		lanes[i] = &lane{c: c, id: Lane(i)}
	}
	s.lanes.Store(&lanes)
}

func (s *laneSet) all() []*lane { return *s.lanes.Load() }

// of returns the lane that carries a call of the given size.
func (s *laneSet) of(call *Call, size int) *lane {
	bulk := isBulk(call, size)
	if call.Channel == 0 && !bulk {
		return s.all()[call.Lane]
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	lanes := s.all()
	carries := func(l *lane) bool { return l.id == call.Lane && l.channel == call.Channel && l.bulk == bulk }
	if i := slices.IndexFunc(lanes, carries); i >= 0 {
		return lanes[i]
	}
	added := &lane{c: lanes[0].c, id: call.Lane, channel: call.Channel, bulk: bulk, closed: s.closed}
	s.lanes.Store(new(append(slices.Clip(lanes), added)))
	return added
}

func (s *laneSet) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	for _, l := range s.all() {
		l.close()
	}
}
