package discovery

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

// Listener receives events from [Sentinel.Run]. Its methods must not block.
type Listener interface {
	// Switched reports that a name has a new address.
	Switched(Switch)
	// PeerChanged reports a change of another Sentinel. masters has the current nodes of all names.
	PeerChanged(peer Node, change PeerChange, masters []Master)
	// Demoted reports that this node's clients should look up their names again. It has lost a name to
	// another node, or is isolated while it has one.
	Demoted(isolated bool)
	// LostMajority reports that this node has become isolated, and so will miss further events.
	LostMajority()
}

// Switch is the move of a name from one address to another.
type Switch struct {
	Name, From, To string
	Epoch          uint64
	Quorum         int
	// Failed is false if the old node still serves, as after SENTINEL FAILOVER.
	Failed bool
}

// PeerChange is what has happened to another Sentinel.
type PeerChange int

// A Sentinel is discovered again when its addresses change.
const (
	Discovered PeerChange = iota
	Failed
	Recovered
)

type peerEvent struct {
	peer   Node
	change PeerChange
}

// announced is the state that the Listener knows.
type announced struct {
	nodes, addrs [slots]string
	peers        map[string]Node
	isolated     bool
}

// announce tells l what has happened since the last call.
func (s *Sentinel) announce(l Listener) {
	s.mu.Lock()
	now := time.Now()
	isolated := !s.isolatedAt.IsZero()
	lostMajority := isolated && !s.announced.isolated
	s.announced.isolated = isolated
	demoted := s.lostClients() || (lostMajority && s.hasSlot())
	switches := s.takeSwitches(now)
	peerEvents := s.takePeerEvents(now)
	var masters []Master
	if len(peerEvents) > 0 {
		masters = s.view(slices.Sorted(maps.Keys(s.names)), now).Masters
	}
	s.mu.Unlock()

	for _, sw := range switches {
		l.Switched(sw)
	}
	for _, e := range peerEvents {
		l.PeerChanged(e.peer, e.change, masters)
	}
	if demoted {
		l.Demoted(isolated)
	}
	if lostMajority {
		l.LostMajority()
	}
}

// lostClients reports whether an unannounced move of a slot should take this node's clients with it.
func (s *state) lostClients() bool {
	for slot, a := range s.slots {
		lost := s.announced.nodes[slot] == s.self && a.Node != s.self
		if lost && (a.isFollowed() || !s.beats[s.self].Serving) {
			return true
		}
	}
	return false
}

// takeSwitches returns the moves since its last call.
func (s *state) takeSwitches(now time.Time) (switches []Switch) {
	was := s.announced
	for slot, a := range s.slots {
		s.announced.nodes[slot] = a.Node
		s.announced.addrs[slot] = cmp.Or(s.beats[a.Node].Addr, was.addrs[slot])
	}
	if s.announced.addrs == was.addrs {
		return nil
	}
	recent := now.Add(-s.timeout() / 2) // the timeout may have passed on another node first
	for _, name := range slices.Sorted(maps.Keys(s.names)) {
		slot := slotOf(name)
		from := was.addrs[slot]
		to := s.announced.addrs[slot]
		if from != "" && from != to {
			switches = append(switches, Switch{
				Name: name, From: from, To: to, Epoch: s.slots[slot].Epoch, Quorum: s.quorum(), Failed: !s.serves(was.nodes[slot], recent),
			})
		}
	}
	return switches
}

// takePeerEvents returns the changes of other Sentinels since its last call. A node without a majority
// reports none, because the fault may be its own.
func (s *state) takePeerEvents(now time.Time) (events []peerEvent) {
	if s.majorityAt.IsZero() || !s.hearsMajority(now.Add(-s.timeout()/2)) {
		return nil
	}
	peers := map[string]Node{}
	for _, peer := range s.view(nil, now).Sentinels {
		old, known := s.announced.peers[peer.Name]
		switch {
		case peer.Name == s.self, !known && !peer.Serving:
			continue
		case peer.Addr != old.Addr || peer.SentinelAddr != old.SentinelAddr:
			events = append(events, peerEvent{peer, Discovered})
		case old.Serving && !peer.Serving:
			events = append(events, peerEvent{peer, Failed})
		case !old.Serving && peer.Serving:
			events = append(events, peerEvent{peer, Recovered})
		}
		peers[peer.Name] = peer
	}
	s.announced.peers = peers
	return events
}

// recordFirstAssignments makes each slot's first assignment the baseline for events. A client can
// look it up before the announcer runs, and must still be told when it changes.
func (s *state) recordFirstAssignments() {
	for slot, a := range s.slots {
		if s.announced.addrs[slot] == "" && s.announced.nodes[slot] != s.self {
			s.announced.nodes[slot] = a.Node
			s.announced.addrs[slot] = s.beats[a.Node].Addr
		}
	}
}
