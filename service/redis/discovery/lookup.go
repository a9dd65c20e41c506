package discovery

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/base/timelimit"
)

// Node is a node that has an address for Redis or Sentinel clients.
type Node struct {
	Name, Addr string
	Serving    bool
	Silence    time.Duration // since its last heartbeat
	// SentinelAddr is empty unless the node has a separate Sentinel port.
	SentinelAddr string
}

// Master is the node of a name.
type Master struct {
	Name  string
	Node  Node
	Epoch uint64 // rises when the name moves
}

// View is the result of a lookup.
type View struct {
	// Masters omits the names for which no serving node is known. It is empty on an isolated node, so
	// that clients ask another.
	Masters   []Master
	Nodes     []Node // those with an Addr, sorted by name
	Sentinels []Node // those with an Addr or a SentinelAddr, sorted by name
	Self      string
	Quorum    int
	Timeout   time.Duration // after which a silent node has failed
}

// Lookup returns the nodes of some names, or with none, of all names that are configured or were looked
// up recently. If a node has been silent for half of the timeout, it waits for the outcome: a client
// would wait longer for a paused node. A nil Sentinel knows nothing.
func (s *Sentinel) Lookup(ctx context.Context, names ...string) View {
	if s == nil {
		return View{}
	}
	s.activate()
	s.mu.Lock()
	defer s.mu.Unlock()
	wanted := func() []string {
		if len(names) > 0 {
			return names
		}
		return slices.Sorted(maps.Keys(s.names))
	}
	s.await(ctx, s.timeout()/2+interval, func(now time.Time) bool { return s.isCertain(wanted(), now) })
	now := time.Now()
	changed := s.reassign(now)
	for _, name := range names {
		changed = s.learn(name, now.UnixMilli()) || changed
	}
	for _, name := range wanted() {
		slot := slotOf(name)
		if s.slots[slot].Node == "" && !s.majorityAt.IsZero() {
			changed = s.move(slot, now) || changed
		}
		if len(names) > 0 && s.slots[slot].Passive {
			s.slots[slot].Passive = false
			changed = true
		}
	}
	if changed {
		sleep.Wake(s.news)
		s.update(now)
	}
	return s.view(wanted(), now)
}

// isCertain reports whether the answer for some names is unlikely to change in a moment.
func (s *state) isCertain(names []string, now time.Time) bool {
	if !s.isolatedAt.IsZero() || len(s.members) == 0 {
		return true
	}
	recent := now.Add(-s.timeout() / 2)
	inDoubt := func(node string) bool { // neither heard recently, nor known to have failed
		heard := s.beats[node].heard
		return heard.Before(recent) && (now.Sub(heard) <= s.timeout() || now.Sub(s.began) <= s.timeout()/2)
	}
	return s.hearsMajority(recent) && !slices.ContainsFunc(names, func(name string) bool {
		if node := s.slots[slotOf(name)].Node; node != "" {
			aboutToMove := !s.serves(node, recent) && s.successor(slotOf(name), now) != ""
			return inDoubt(node) || aboutToMove
		}
		return slices.ContainsFunc(s.members, func(m Member) bool { return m.Up && inDoubt(m.Name) })
	})
}

func (s *state) quorum() int { return len(s.members)/2 + 1 }

func (s *state) view(names []string, now time.Time) View {
	v := View{Self: s.self, Quorum: s.quorum(), Timeout: s.timeout()}
	describe := func(node string) Node {
		b := s.beats[node]
		silence := now.Sub(b.heard)
		return Node{Name: node, Addr: b.Addr, SentinelAddr: b.SentinelAddr, Serving: b.Serving && silence < v.Timeout, Silence: silence}
	}
	for _, node := range slices.Sorted(maps.Keys(s.beats)) {
		n := describe(node)
		if !n.Serving && !s.isMember(node) {
			continue
		}
		if n.Addr != "" || n.SentinelAddr != "" {
			v.Sentinels = append(v.Sentinels, n)
		}
		if n.Addr != "" {
			v.Nodes = append(v.Nodes, n)
		}
	}
	for _, name := range names {
		a := s.slots[slotOf(name)]
		if n := describe(a.Node); n.Serving && n.Addr != "" && !s.majorityAt.IsZero() {
			v.Masters = append(v.Masters, Master{name, n, a.Epoch})
		}
	}
	return v
}

// Failover moves a name to another node, and reports whether there was one. Names that share its slot move too.
func (s *Sentinel) Failover(ctx context.Context, name string) bool {
	if len(s.Lookup(ctx, name).Masters) == 0 {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	moved := s.move(slotOf(name), now)
	sleep.Wake(s.news)
	s.update(now)
	return moved
}

// Isolated reports whether heartbeats show that this node has no majority. It is false while they are not sent.
func (s *Sentinel) Isolated() bool {
	if s == nil {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return !s.isolatedAt.IsZero()
}

// Abandons reports whether a connection that was opened at a time should be closed instead of being told
// that a command found no quorum. That is so if the node has a name and has since become isolated.
// It waits until the node hears a majority again, or knows that it does not.
func (s *Sentinel) Abandons(ctx context.Context, opened time.Time) bool {
	if s == nil {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.hasSlot() {
		return false
	}
	after := time.Now().Add(interval / 4) // relayed heartbeats seem newer by their time in transit
	s.await(ctx, timelimit.Of(s.timeout()+2*interval), func(time.Time) bool { return !s.isolatedAt.IsZero() || s.hearsMajority(after) })
	return s.isolatedAt.After(opened)
}
