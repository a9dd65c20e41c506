package simnet

import "time"

const (
	// segmentBytes is the most that a limited uplink sends of one connection in one piece.
	segmentBytes = 16 << 10
	// backlogSegments is how many segments of one connection may wait for an uplink.
	backlogSegments = 4
	// smallWrite is the size up to which a write never waits for an uplink, because the writer may hold
	// a mutex, and waiting for a mutex stops the fake clock.
	smallWrite = 1 << 10
)

// uplink is the queue that all connections of a host share for sending.
type uplink struct {
	rate int       // bytes per second; 0 means no limit
	free time.Time // when everything in the queue has left
	sent int       // bytes
}

// send queues some bytes, and returns when they have left.
func (u *uplink) send(now time.Time, bytes int) time.Time {
	u.sent += bytes
	if u.rate == 0 {
		return now
	}
	if u.free.Before(now) {
		u.free = now
	}
	u.free = u.free.Add(time.Duration(bytes) * time.Second / time.Duration(u.rate))
	return u.free
}

// LimitUplink limits what a host sends on all its connections together, in bytes per second.
// 0 removes the limit.
func (n *Network) LimitUplink(name string, rate int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.uplink(name).rate = rate
}

// Sent returns how many bytes all hosts have written to their connections.
func (n *Network) Sent() (bytes int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, u := range n.uplinks {
		bytes += u.sent
	}
	return bytes
}

// SentBy returns how many bytes one host has written to its connections.
func (n *Network) SentBy(name string) int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.uplink(name).sent
}

// uplink returns a host's uplink.
func (n *Network) uplink(name string) *uplink {
	if n.uplinks[name] == nil {
		n.uplinks[name] = &uplink{}
	}
	return n.uplinks[name]
}

// nextSegmentAt returns when the stream may queue another segment for its uplink.
func (s *stream) nextSegmentAt() time.Time {
	if len(s.queue) < backlogSegments {
		return never
	}
	return s.queue[len(s.queue)-backlogSegments].departs
}
