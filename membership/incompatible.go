package membership

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
)

// Incompatible is a ThunderDB node whose gossip protocol this build does not speak.
type Incompatible struct {
	Addr     string // host:port if it was dialed, otherwise the host
	Protocol int
	// Dialed is true for a seed or a known member. Otherwise the node contacted this one, which
	// proves little: its messages cannot be authenticated.
	Dialed bool
}

// String names the node and its version.
func (i Incompatible) String() string {
	return fmt.Sprintf("%s runs another version of ThunderDB (gossip protocol %d), which cannot share a cluster with this version (protocol %d)",
		i.Addr, i.Protocol, stampVersion)
}

// Advice returns the safe upgrade procedure, as sentences without the final period.
func (i Incompatible) Advice() string {
	return "Do not upgrade node by node. Stop writes, run `thunderdb export` against the old nodes, stop all nodes, " +
		"then start all on one version; with the memory store, import the export. See docs/reference/older-releases.md"
}

// protocolError is the error for a header with a different gossip protocol version. It wraps errBadStamp.
type protocolError int

func (e protocolError) Error() string {
	return fmt.Sprintf("gossip protocol %d, want %d", int(e), stampVersion)
}
func (e protocolError) Unwrap() error { return errBadStamp }

// sightings remembers the incompatible nodes that were seen recently.
type sightings struct {
	mu   sync.Mutex // guards seen
	seen map[Incompatible]time.Time
}

const (
	// sightingAge is how long a sighting lasts. Seeds and absent members are dialed more often.
	sightingAge = 15 * time.Second
	// maxSightings limits the entries that unauthenticated senders can add.
	maxSightings = 16
)

func (s *sightings) add(node Incompatible, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.seen == nil {
		s.seen = map[Incompatible]time.Time{}
	}
	if _, known := s.seen[node]; known || node.Dialed || len(s.seen) < maxSightings {
		s.seen[node] = now
	}
}

// current returns the sightings that have not expired, except at the addresses of compatible
// nodes that are up.
func (s *sightings) current(now time.Time, nodes []Node) []Incompatible {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.seen, func(old Incompatible, at time.Time) bool {
		return now.Sub(at) > sightingAge || slices.ContainsFunc(nodes, func(n Node) bool { return n.Gossip == old.Addr && n.Status != Down })
	})
	return slices.SortedFunc(maps.Keys(s.seen), func(a, b Incompatible) int { return strings.Compare(a.String(), b.String()) })
}

// sight records and logs contact with an incompatible node.
func (p *Pool) sight(addr string, dialed bool, protocol int) {
	node := Incompatible{Addr: displayAddr(addr, dialed), Protocol: protocol, Dialed: dialed}
	p.sightings.add(node, time.Now())
	sleep.Wake(p.changed)
	if p.met.Allow("incompatible " + node.Addr) {
		p.log.Error("incompatible node", "reason", node.String(), "advice", node.Advice())
	}
}
