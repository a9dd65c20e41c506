package node

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

// When this node may trust its own copy of a key, and need not ask other replicas: as the only
// replica, or as the owner who has coordinated all writes of late.

// alone reports whether this node is the only replica of a partition there is.
// Then there is nobody to agree with, and an operation is its store's alone.
func (n *Node) alone(s *topology.State, p int) bool {
	at := s.Ring.Replicas(p)
	return len(s.Live) == 1 && len(at) == 1 && at[0] == s.Self
}

// allAlone is alone for the keys of all ops, none of which asks for more.
func (n *Node) allAlone(s *topology.State, ops []kv.Op) bool {
	if len(s.Live) > 1 || s.Ring.Copies() > 1 {
		return false
	}
	return !slices.ContainsFunc(ops, func(op kv.Op) bool {
		return op.Need > 1 || !n.alone(s, s.Ring.Partition(op.Key))
	})
}

// trustsOwnCopy reports whether what this node holds of a partition's keys is what was
// acknowledged last, as a rule: it is the one who coordinates their writes, and
// has missed none lately. Where it is wrong a stamp is too low, which the
// replicas notice.
//
// During a rebalance the old owner coordinates until reads move to the new ring. Other nodes can
// get there a moment earlier. A delete reports whether its key existed, which replicas do not
// check, so for a delete the owner must be the same in the newer rings too.
func (n *Node) trustsOwnCopy(s *topology.State, p int, verb kv.Verb) bool {
	for _, r := range s.Live {
		if verb == kv.Put && r.Version() > s.Read.Version() {
			break
		}
		if s.GaveUp(r) || r.Members()[r.Replicas(p)[0]].Storage != n.id {
			return false
		}
	}
	return !n.maybeStale.any() || n.alone(s, p)
}

// membersChanged reports whether a member has come up or gone since the last call. Other nodes,
// such as one that is about to join, have coordinated no writes. Only the peer directory calls it.
func (n *Node) membersChanged() bool {
	before, now := n.maybeStale.peers, map[string]*peer.Client{}
	for _, node := range n.pool.View().Nodes() {
		now[node.Name], _ = n.peers.Client(node.Name) // nil if it is down
	}
	n.maybeStale.peers = now
	s := n.keeper.State()
	return s == nil || slices.ContainsFunc(s.Live, func(r *ring.Ring) bool {
		return slices.ContainsFunc(r.Members(), func(m ring.Member) bool { return before[m.Name] != now[m.Name] })
	})
}

// doubtful is for how long a node that may have missed writes does not trust
// what it holds itself.
const doubtful = 5 * time.Second

// maybeStale says whether this node may have missed writes of keys that it owns:
// after its start, and after others came or went, for they may have coordinated
// in its place.
type maybeStale struct {
	until atomic.Pointer[time.Time] // nil: there were none
	peers map[string]*peer.Client   // by name, as membersChanged last saw them
}

// raise begins a time of doubt.
func (d *maybeStale) raise() {
	until := time.Now().Add(doubtful) // with the monotonic clock: setting the other changes nothing
	d.until.Store(&until)
}

// any reports whether it is one.
func (d *maybeStale) any() bool {
	until := d.until.Load()
	return until != nil && time.Now().Before(*until)
}
