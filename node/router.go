package node

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/clock"
	"github.com/thunderdb/thunderdb/node/internal/coordinator"
	"github.com/thunderdb/thunderdb/node/internal/member"
	"github.com/thunderdb/thunderdb/node/internal/ranking"
	"github.com/thunderdb/thunderdb/node/internal/replica"
	"github.com/thunderdb/thunderdb/node/internal/space"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

// router chooses the replica that coordinates an operation. It is safe for concurrent use.
type router struct {
	self      *member.Self
	transport *coordinator.Transport
	stall     *replica.StallDetector
	clock     *clock.Clock
	space     *space.Tracker
}

// tried ranks a replica that has failed this operation, below all others.
const tried = ranking.Unfit + 1

// coordinatorOf chooses a partition's coordinator, and returns its index in the members of s.Read, or -1 if all
// replicas have been tried. It normally picks the first replica with the best rank. If here is true, as for
// reads, it prefers this node unless it is slow, and otherwise the nearest healthy replica, or among
// equally near ones the first in this node's zone.
func (r *router) coordinatorOf(s *topology.State, p int, here bool, rankOf func(at int) ranking.Rank) int {
	replicas := s.Read.Replicas(p)
	members := s.Read.Members()
	if here {
		for _, at := range replicas {
			if members[at].Storage != r.self.ID {
				continue
			}
			if own := rankOf(at); own != ranking.Degraded && own != tried {
				return at
			}
		}
	}
	best := -1
	lowest := tried
	for _, at := range replicas {
		if got := rankOf(at); got < lowest {
			best = at
			lowest = got
		}
		if lowest == ranking.Healthy {
			break
		}
	}
	if here && lowest == ranking.Healthy {
		for _, at := range replicas {
			if r.prefers(&members[at], &members[best]) && rankOf(at) == ranking.Healthy {
				best = at
			}
		}
	}
	return best
}

// prefers reports whether a read should be forwarded to a rather than b. Its zone is no reason to wait for a.
func (r *router) prefers(a, b *ring.Member) bool {
	zone := r.self.Zone
	if zone.Has(a) && r.transport.Rank(a, ranking.ForZone) > ranking.Healthy {
		zone = ""
	}
	return zone.Prefers(a, b, r.self.Distances.LikelyNearer, false)
}

// rankOf rates a member as coordinator from its current health. It never returns tried.
func (r *router) rankOf(m *ring.Member) ranking.Rank {
	return r.transport.Rank(m, ranking.ForCoordinator)
}

// majorityUp reports whether gossip shows a majority of a key's replicas under every live ring.
func (r *router) majorityUp(key []byte) bool {
	s := r.self.Keeper.State()
	plan, _ := topology.ReplicasOf(s, s.Ring.Partition(key), 0, r.self.ID) // Every ring can provide a majority.
	return r.self.QuorumUp(&plan)
}

// checkWritable returns an error if this node should not coordinate writes, because its store is stalled or too
// full to save the clock.
func (r *router) checkWritable() error { return cmp.Or(r.stall.Stalled(), r.clock.Full()) }

// noCoordinator returns the error of an operation that all its replicas have failed to coordinate.
// last is the error of the last attempt. A node whose disk is completely full declines to coordinate.
func (r *router) noCoordinator(s *topology.State, op *kv.Op, last error) error {
	plan, _ := topology.ReplicasOf(s, s.Ring.Partition(op.Key), 0, r.self.ID) // Every ring can provide a majority.
	var full quorum.Mask
	for at, m := range plan.Members {
		if r.space.IsFull(m.Storage) {
			full = full.With(at)
		}
	}
	if op.Verb.IsWrite() && errors.Is(last, peer.ErrNotSent) && plan.Write.Lost(full) {
		return fmt.Errorf("%w: the replicas of %q have no space", kv.ErrFull, op.Key)
	}
	return fmt.Errorf("no replica of %q can be reached: %w", op.Key, last)
}
