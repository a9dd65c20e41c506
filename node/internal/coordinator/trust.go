package coordinator

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/member"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

// A coordinator can skip asking other replicas if it is the only one, or if it is the owner and has
// coordinated all recent writes.

// alone reports whether this node is the only replica of a partition under all live rings.
func alone(s *topology.State, p int) bool {
	at := s.Ring.Replicas(p)
	return len(s.Live) == 1 && len(at) == 1 && at[0] == s.Self
}

// allAlone reports whether alone holds for all ops, and none needs more than one replica.
func allAlone(s *topology.State, ops []kv.Op) bool {
	if len(s.Live) > 1 || s.Ring.Copies() > 1 {
		return false
	}
	return !slices.ContainsFunc(ops, func(op kv.Op) bool {
		return op.Need > 1 || !alone(s, s.Ring.Partition(op.Key))
	})
}

// distrustFor is how long a node that may have missed writes does not trust its own copy.
const distrustFor = 5 * time.Second

// OwnCopy tracks whether this node may have missed writes of the keys that it owns: after its start, a
// stall, or a change of the members that are up, which may have coordinated in its place.
type OwnCopy struct {
	until atomic.Pointer[time.Time] // the end of the distrust, or nil
	peers map[string]*peer.Client   // by name, as NotePeers last saw them
}

func (c *OwnCopy) Distrust() { c.until.Store(new(time.Now().Add(distrustFor))) }

// trusted reports whether this node probably has the last acknowledged write of a partition's keys. If
// it is wrong, the new version is too low, which the replicas notice.
//
// During a rebalance the old owner coordinates until reads move to the new ring. Other nodes can
// get there a moment earlier. A delete reports whether its key existed, which replicas do not
// check, so for a delete the owner must be the same in the newer rings too.
func (c *OwnCopy) trusted(s *topology.State, id uint64, p int, verb kv.Verb) bool {
	for _, r := range s.Live {
		if verb == kv.Put && r.Version() > s.Read.Version() {
			break
		}
		if s.GaveUp(r) || r.Members()[r.Replicas(p)[0]].Storage != id {
			return false
		}
	}
	until := c.until.Load()
	return until == nil || !time.Now().Before(*until) || alone(s, p)
}

// NotePeers starts a period of distrust if a member has come up or gone since the last call, and
// reports whether one has. Other nodes, such as one that is about to join, have coordinated no writes.
// Only the peer directory calls it.
func (c *OwnCopy) NotePeers(me *member.Self) (changed bool) {
	before, now := c.peers, map[string]*peer.Client{}
	for _, node := range me.Pool.View().Nodes() {
		now[node.Name], _ = me.Peers.Client(node.Name) // nil if it is down
	}
	c.peers = now
	if s := me.Keeper.State(); s == nil || slices.ContainsFunc(s.Live, func(r *ring.Ring) bool {
		return slices.ContainsFunc(r.Members(), func(m ring.Member) bool { return before[m.Name] != now[m.Name] })
	}) {
		c.Distrust()
		return true
	}
	return false
}
