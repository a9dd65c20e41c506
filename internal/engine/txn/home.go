package txn

import (
	"bytes"
	"encoding/binary"
	"iter"
	"slices"
	"sync/atomic"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/thunderdb/thunderdb/internal/vocab/claim"
	"github.com/thunderdb/thunderdb/internal/vocab/namespace"
	"github.com/thunderdb/thunderdb/ring"
)

// Keys form groups, and each group has its home at one journal. A request on one group goes there, and any
// other goes to journal 0. Homes only spread the load: nodes may disagree about them, because safety rests on
// claims and on the headers of trees.

// Group is the keys with one hash tag, or those of one database that have none. Group 0 is the untagged keys of
// database 0, and also stands for several groups.
type Group uint64

// GroupOf returns the group of a key. As in Redis Cluster, its tag is what stands between its first "{" and the
// next "}", unless that is empty.
func GroupOf(db namespace.ID, key []byte) Group {
	if db == namespace.Internal {
		return 0
	}
	if open := bytes.IndexByte(key, '{'); open >= 0 {
		if n := bytes.IndexByte(key[open+1:], '}'); n > 0 {
			return Group(xxhash.Sum64(key[open+1:][:n]) | 1<<63)
		}
	}
	return Group(db)
}

// Groups finds the group of a request. The zero value has no keys.
type Groups struct {
	common Group
	any    bool
}

// Add adds a key's group.
func (s *Groups) Add(g Group) {
	if s.any && g != s.common {
		g = 0
	}
	s.common, s.any = g, true
}

// Common returns the group that all keys share, or 0.
func (s *Groups) Common() Group { return s.common }

// recentGroups is a set of groups that expire, within at most a second. It is safe for concurrent use.
type recentGroups struct{ set claim.Recent }

func (r *recentGroups) add(g Group, now int64, d time.Duration) {
	var key [8]byte
	r.set.Add(binary.BigEndian.AppendUint64(key[:0], uint64(g)), now, d.Milliseconds())
}

func (r *recentGroups) has(g Group, now int64) bool {
	var key [8]byte
	return r.set.Has(binary.BigEndian.AppendUint64(key[:0], uint64(g)), now)
}

// journalSet has one bit for each journal.
type journalSet uint64

func (s journalSet) all() iter.Seq[claim.Journal] {
	return func(yield func(claim.Journal) bool) {
		for j := range claim.Journal(claim.Journals) {
			if s&(1<<j) != 0 && !yield(j) {
				return
			}
		}
	}
}

// placement is what follows from a ring. It does not depend on which members are up.
type placement struct {
	ring *ring.Ring
	// homes has for each member the lowest journal whose head it owns, in ascending order.
	homes      []claim.Journal
	replicated journalSet // those whose heads this node holds
}

// singleJournal is the placement of a node without a ring.
var singleJournal = &placement{homes: []claim.Journal{0}}

func newPlacement(r *ring.Ring, self string) *placement {
	p, owners := &placement{ring: r}, map[int]bool{}
	for j := range claim.Journal(claim.Journals) {
		replicas := r.Replicas(r.Partition(headKeys[j]))
		if len(replicas) > 0 && !owners[replicas[0]] || j == 0 {
			p.homes = append(p.homes, j)
		}
		if len(replicas) > 0 {
			owners[replicas[0]] = true
		}
		if slices.Contains(replicas, r.Index(self)) {
			p.replicated |= 1 << j
		}
	}
	return p
}

// homeOf assigns databases round-robin, and tags by rendezvous hashing, so that a rebalance moves few of them.
func (p *placement) homeOf(g Group) (home claim.Journal) {
	if g < namespace.Databases {
		return p.homes[int(g)%len(p.homes)]
	}
	var best uint64
	for _, j := range p.homes {
		var pair [9]byte
		if weight := xxhash.Sum64(append(binary.BigEndian.AppendUint64(pair[:0], uint64(g)), byte(j))); weight >= best {
			home, best = j, weight
		}
	}
	return home
}

// homes is a node's knowledge of where groups are.
type homes struct {
	last atomic.Pointer[placement]
	away recentGroups // whose requests were moved to journal 0
}

// awayFor returns how long a group's requests skip its home after one was moved to journal 0.
func (l *Layer) awayFor() time.Duration { return l.cfg.Retain / 4 }

func (l *Layer) placement() *placement {
	n, ok := l.node.(interface{ Ring() *ring.Ring })
	if !ok {
		return singleJournal
	}
	r := n.Ring()
	if r == nil {
		return singleJournal
	}
	p := l.homes.last.Load()
	if p == nil || p.ring != r {
		p = newPlacement(r, l.node.Name())
		l.homes.last.Store(p)
	}
	return p
}

// Home returns the journal that runs a group's requests, unless transactions on several groups are using its keys.
// A store that may evict the registry has only journal 0.
func (l *Layer) Home(g Group) claim.Journal {
	if g == 0 || l.cfg.Lossy || !l.cfg.Upgraded() {
		return 0
	}
	return l.placement().homeOf(g)
}

// home returns where a group's request starts.
func (l *Layer) home(g Group) *endpoint {
	if g != 0 && l.homes.away.has(g, l.node.Now()) {
		return l.endpoints.of(0)
	}
	return l.endpoints.of(l.Home(g))
}
