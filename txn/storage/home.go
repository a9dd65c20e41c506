package storage

import (
	"context"
	"encoding/binary"
	"slices"
	"sync/atomic"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/ring"
	"github.com/thunderdb/thunderdb/txn/format"
)

// The code in home*.go chooses the journal at which a request starts.
//
// Each group of keys has its home at one journal. A request on one group goes there, and any other goes to
// journal 0. Homes only spread the load: nodes may disagree about them, because safety rests on claims and on
// the headers of trees.

// HomeNode knows the cluster.
type HomeNode interface {
	Name() string
	Now() int64
	// Ring returns nil if the node has none.
	Ring() *ring.Ring
	Members() []string
	DoAll(ctx context.Context, ops []kv.Op) []kv.Result
}

// Homes is a node's knowledge of where groups are. It is safe for concurrent use.
type Homes struct {
	Node HomeNode
	// Several says that the cluster may use journals other than 0.
	Several bool
	// AwayFor is how long a group's requests skip its home after one was moved to journal 0.
	AwayFor time.Duration

	last atomic.Pointer[Placement]
	away RecentGroups
}

// Of returns the journal that runs a group's requests, unless transactions on several groups are using its keys.
func (h *Homes) Of(g format.Group) claim.Journal {
	if g == 0 || !h.Several {
		return 0
	}
	return h.Placement().homeOf(g)
}

// Start returns the journal to which a group's next request should go.
func (h *Homes) Start(g format.Group) claim.Journal {
	if g != 0 && h.away.Has(g, h.Node.Now()) {
		return 0
	}
	return h.Of(g)
}

// MovedAway records that a request on a group was moved to journal 0.
func (h *Homes) MovedAway(g format.Group) { h.away.Add(g, h.Node.Now(), h.AwayFor) }

// Placement is what follows from a ring. It does not depend on which members are up, and does not change.
type Placement struct {
	// Homes has for each member the lowest journal whose head it owns, in ascending order.
	Homes []claim.Journal
	// Replicated has the journals whose heads this node stores.
	Replicated format.JournalSet

	ring *ring.Ring
}

// singleJournal is the placement of a node without a ring.
var singleJournal = &Placement{Homes: []claim.Journal{0}}

// Placement returns the placement for the node's current ring.
func (h *Homes) Placement() *Placement {
	r := h.Node.Ring()
	if r == nil {
		return singleJournal
	}
	p := h.last.Load()
	if p == nil || p.ring != r {
		p = newPlacement(r, h.Node.Name())
		h.last.Store(p)
	}
	return p
}

func newPlacement(r *ring.Ring, self string) *Placement {
	p := &Placement{ring: r}
	hasHome := map[int]bool{}
	for j := range claim.Journal(claim.Journals) {
		replicas := r.Replicas(r.Partition(format.HeadKey(j)))
		hasNewOwner := len(replicas) > 0 && !hasHome[replicas[0]]
		if j == 0 || hasNewOwner {
			p.Homes = append(p.Homes, j)
		}
		if len(replicas) > 0 {
			hasHome[replicas[0]] = true
		}
		if slices.Contains(replicas, r.Index(self)) {
			p.Replicated = p.Replicated.With(j)
		}
	}
	return p
}

// homeOf assigns databases round-robin, and tags by rendezvous hashing, so that a rebalance moves few of them.
func (p *Placement) homeOf(g format.Group) claim.Journal {
	if g < namespace.Databases {
		return p.Homes[int(g)%len(p.Homes)]
	}
	var home claim.Journal
	var best uint64
	var pair [9]byte
	binary.BigEndian.PutUint64(pair[:], uint64(g))
	for _, j := range p.Homes {
		pair[8] = byte(j)
		if weight := xxhash.Sum64(pair[:]); weight >= best {
			home = j
			best = weight
		}
	}
	return home
}

// RecentGroups is a set of groups that expire within a second. The zero value is ready for concurrent use.
type RecentGroups struct{ set claim.Recent }

// Add keeps a group for a duration. now is in Unix milliseconds.
func (r *RecentGroups) Add(g format.Group, now int64, d time.Duration) {
	var key [8]byte
	r.set.Add(binary.BigEndian.AppendUint64(key[:0], uint64(g)), now, d.Milliseconds())
}

// Has reports whether a group was added, and has not expired.
func (r *RecentGroups) Has(g format.Group, now int64) bool {
	var key [8]byte
	return r.set.Has(binary.BigEndian.AppendUint64(key[:0], uint64(g)), now)
}
