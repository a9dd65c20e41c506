package coordinator

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/member"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

// A write needs a version above its key's current one. The key's owner can take that from its own copy
// instead of a quorum read if it has coordinated all recent writes.

// distrustPeriod is how long a node that may have missed writes does not trust its own copy.
const distrustPeriod = 5 * time.Second

// OwnCopy tracks whether this node may have missed writes of the keys that it owns. That is the case after
// its start, after a stall, after it was slow, and after members have come or gone, which may have
// coordinated in its place. The zero value is ready to use.
type OwnCopy struct {
	until atomic.Pointer[time.Time] // It is the end of the distrust, or nil.
	peers map[string]*peer.Client   // It has the clients by name, as NotePeers last saw them.
	lost  claim.Recent              // It has the keys whose writes have lost to another proposer.
}

// Distrust starts a period in which writes read a quorum. It is safe for concurrent use.
func (o *OwnCopy) Distrust() { o.until.Store(new(time.Now().Add(distrustPeriod))) }

// trusted reports whether this node, whose storage ID is self, probably has the last acknowledged write of a
// partition's keys. If that is wrong, the new version is too low, which the replicas notice.
//
// During a rebalance the old owner coordinates until reads move to the new ring. Other nodes can
// get there a moment earlier. A delete reports whether its key existed, which replicas do not
// check, so for a delete the owner must be the same in the newer rings too.
func (o *OwnCopy) trusted(s *topology.State, self uint64, partition int, verb kv.Verb) bool {
	for _, r := range s.Live {
		if verb == kv.Put && r.Version() > s.Read.Version() {
			break
		}
		owner := &r.Members()[r.Replicas(partition)[0]]
		if s.GaveUp(r) || owner.Storage != self {
			return false
		}
	}
	until := o.until.Load()
	isDistrusted := until != nil && time.Now().Before(*until)
	return !isDistrusted || alone(s, partition)
}

// doubt is a reason not to trust the local copy of one key.
type doubt uint8

const (
	noDoubt doubt = iota
	// mayLackWrite is for a key with an open promise. The other replicas may have stored its offer.
	mayLackWrite
	// mayHoldLostWrite is for a key whose last write may be only here, and may never take effect.
	mayHoldLostWrite
)

// doubtsAbout returns the doubt about the key of each read. It must be called before the copies are read.
func (c *Coordinator) doubtsAbout(reads []kv.Op) []doubt {
	doubts := make([]doubt, len(reads))
	anyLost := !c.OwnCopy.lost.Empty(c.Clock.Now)
	for i := range reads {
		key := reads[i].Key
		switch {
		case anyLost && c.OwnCopy.lost.Has(key, c.Clock.Now()):
			doubts[i] = mayHoldLostWrite
		case c.Replica.Promises.IsOpen(key):
			doubts[i] = mayLackWrite
		}
	}
	return doubts
}

// noteFailedWrite doubts the local copy of a key if another proposer has got in the way of its write.
func (c *Coordinator) noteFailedWrite(votes *tally) {
	if votes.contested() {
		c.OwnCopy.lost.Add(votes.op.Key, c.Clock.Now(), distrustPeriod.Milliseconds())
	}
}

// NotePeers starts a period of distrust if a member has come or gone since the last call, and reports
// whether one has. Other nodes, such as one that is about to join, have coordinated no writes. Only the
// peer directory may call it, because it is not safe for concurrent use.
func (o *OwnCopy) NotePeers(me *member.Self) (changed bool) {
	before := o.peers
	o.peers = map[string]*peer.Client{}
	for _, seen := range me.Pool.View().Nodes() {
		o.peers[seen.Name], _ = me.Peers.Client(seen.Name) // It is nil if the node is down.
	}
	memberChanged := func(m ring.Member) bool { return before[m.Name] != o.peers[m.Name] }
	ringChanged := func(r *ring.Ring) bool { return slices.ContainsFunc(r.Members(), memberChanged) }
	s := me.Keeper.State()
	changed = s == nil || slices.ContainsFunc(s.Live, ringChanged)
	if changed {
		o.Distrust()
	}
	return changed
}
