package nodetest

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/ring"
	"github.com/thunderdb/thunderdb/test/testkit/simnet"
)

const quorumAuditPrefix = "quorums/"

// quorumAudit writes new keys during ring changes, and checks that a majority in both rings has stored each one before it is
// acknowledged. Reads rarely notice too small a quorum, because the other replicas get the write soon afterward.
type quorumAudit struct {
	counted sync.Once

	mu sync.Mutex // guards what follows
	// holders has the nodes that have ever stored each key, so later faults do not matter.
	holders map[string][]string
	// writes counts the writes by the version of the new ring.
	writes map[uint64]int
}

func newQuorumAudit() *quorumAudit {
	return &quorumAudit{holders: map[string][]string{}, writes: map[uint64]int{}}
}

// noteApplied is Options.applied.
func (a *quorumAudit) noteApplied(name string, key []byte) {
	if !bytes.HasPrefix(key, []byte(quorumAuditPrefix)) {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.holders[string(key)] = append(a.holders[string(key)], name)
}

func (a *quorumAudit) start(s *search) workload {
	cs := s.newClients(nil, nemesisTick)
	for id := range 3 {
		cs.repeat(id, func(_ *rand.Rand, through string) { a.write(s, through) })
	}
	return workload{clients: cs, verify: func() {}}
}

// nextKey returns a new key, or nil once a change has had enough writes.
func (a *quorumAudit) nextKey(next *ring.Ring) []byte {
	const writesPerChange = 24
	a.mu.Lock()
	defer a.mu.Unlock()
	version := next.Version()
	if a.writes[version] == writesPerChange {
		return nil
	}
	a.writes[version]++
	return fmt.Append(nil, quorumAuditPrefix, version, "-", a.writes[version])
}

func (a *quorumAudit) write(s *search, through string) {
	n := s.Node(through)
	old := n.Ring()
	next := n.NextRing()
	if next == nil {
		return
	}
	key := a.nextKey(next)
	if key == nil {
		return
	}
	ctx, cancel := context.WithTimeout(s.t.Context(), 200*time.Millisecond) // Another key may have a quorum.
	defer cancel()
	reply := s.Do(ctx, through, &kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: key}})
	if reply.Err != nil || reply.Receipt.Ring != next.Version() { // The coordinator need not know the same rings.
		return
	}
	a.counted.Do(func() { simnet.Count("checked the quorums of a write during a ring change") })
	if s.isNewest(next) { // A later version may have cancelled it during the write.
		a.expectMajority(s, key, next)
	}
	staysMember := next.IndexOf(s.storageOf(through)) >= 0
	if staysMember && n.Ring() == old { // No node drops a ring from which a member reads.
		a.expectMajority(s, key, old)
	}
}

// isNewest reports whether no node knows a later ring.
func (s *search) isNewest(r *ring.Ring) bool {
	return !slices.ContainsFunc(s.machineNames(), func(name string) bool {
		known := cmp.Or(s.Node(name).NextRing(), s.Node(name).Ring())
		return known != nil && known.Version() > r.Version()
	})
}

func (a *quorumAudit) expectMajority(s *search, key []byte, r *ring.Ring) {
	a.mu.Lock()
	defer a.mu.Unlock()
	replicas := r.Replicas(r.Partition(key))
	var holders []string
	for _, at := range replicas {
		if name := r.Members()[at].Name; slices.Contains(a.holders[string(key)], name) {
			holders = append(holders, name)
		}
	}
	if len(holders) <= len(replicas)/2 {
		s.t.Errorf("%s is acknowledged, but only %v of its %d replicas in ring %d have stored it, want a majority", key, holders, len(replicas), r.Version())
	}
}
