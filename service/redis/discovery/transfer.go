package discovery

import "time"

// A large value on a slow link can delay or displace heartbeats. So the progress of its transfer counts as
// a heartbeat of the other node. Nodes report the transfers that they take part in, but do not relay these
// reports: each hop would make one seem newer, and so keep a failed node alive.

// WatchTransfers sets the function that returns when a transfer between this node and a member last made
// progress. It must not block.
func (s *Sentinel) WatchTransfers(lastProgress func(member string) time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lastTransfer = lastProgress
}

// checkTransfers takes in this node's recent transfers. The caller holds mu.
func (s *Sentinel) checkTransfers(now time.Time) {
	if s.lastTransfer == nil {
		return
	}
	s.transfers = map[string]time.Time{}
	for _, m := range s.members {
		at := s.lastTransfer(m.Name)
		if now.Sub(at) > s.timeout() {
			continue
		}
		s.transfers[m.Name] = at
		s.renew(m.Name, at)
		if at.After(s.answered) {
			s.answered = at
		}
	}
}

// renew records that another node was running at a time. Its last heartbeat still says whether it serves.
func (s *state) renew(node string, at time.Time) {
	if b, known := s.beats[node]; known && node != s.self && at.After(b.heard) {
		b.heard = at
		s.beats[node] = b
	}
}
