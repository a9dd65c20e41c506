package storage

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/ask"
	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/ring"
	"github.com/thunderdb/thunderdb/txn/format"
)

// This file finds out which keys have lost their quorum while others still have one. A journal is stored under
// keys of its own, so it can be unavailable although the keys of a request are not.
//
// The answers may be out of date. They choose a request's route, and the safety of a transaction never depends on them.

const (
	probeTimeout = time.Second
	// reusePerMember is how long a probe's result is reused, for each member. It bounds the rate of messages.
	reusePerMember = 10 * time.Millisecond
	// suspectFor covers the time that gossip needs to confirm what a probe has found.
	suspectFor = 10 * time.Second
)

// OutageView says which members were up at one time. In the zero value, all keys are available.
type OutageView struct {
	ring *ring.Ring
	// down has the indexes of members in the ring.
	down []int
}

// newOutageView returns the view in which only the named members of a ring are up.
func newOutageView(r *ring.Ring, up []string) OutageView {
	v := OutageView{ring: r}
	for i, m := range r.Members() {
		if !slices.Contains(up, m.Name) {
			v.down = append(v.down, i)
		}
	}
	return v
}

// Available reports whether a stored key has a quorum.
func (v OutageView) Available(key []byte) bool {
	return len(v.down) == 0 || v.hasQuorum(v.ring.Partition(key))
}

// StartKeys returns the stored keys without which no executor of a journal can start.
func StartKeys(j claim.Journal) [][]byte {
	if j == 0 {
		return [][]byte{format.HeadKey(j)}
	}
	return [][]byte{format.HeadKey(j), format.RegistryKey}
}

// CanStart reports whether a journal's StartKeys are available.
func (v OutageView) CanStart(j claim.Journal) bool {
	return !slices.ContainsFunc(StartKeys(j), func(key []byte) bool { return !v.Available(key) })
}

// Partial reports whether some keys have a quorum and others have none.
func (v OutageView) Partial() bool {
	if len(v.down) == 0 {
		return false
	}
	first := v.hasQuorum(0)
	for p := range v.ring.Partitions() {
		if v.hasQuorum(p) != first {
			return true
		}
	}
	return false
}

func (v OutageView) hasQuorum(partition int) bool {
	up := 0
	for _, member := range v.ring.Replicas(partition) {
		if !slices.Contains(v.down, member) {
			up++
		}
	}
	return up >= v.ring.Majority(partition)
}

// OutageNode knows the members, and reaches them.
type OutageNode interface {
	Name() string
	// Ring returns nil if the node has none.
	Ring() *ring.Ring
	// Members returns those that gossip considers up.
	Members() []string
	// MajorityUp reports whether gossip shows a majority of a key's replicas.
	MajorityUp(key []byte) bool
	Send(ctx context.Context, name string, urgent bool, message []byte) ([]byte, error)
}

// OutageDetector provides a node's views. It is safe for concurrent use. It reports no outage if it is nil. Its views
// show none if every member stores every key.
type OutageDetector struct {
	node OutageNode
	// probing holds an element while a probe runs.
	probing chan struct{}
	last    atomic.Pointer[probe]
}

type probe struct {
	OutageView
	finished time.Time
}

// NewOutageDetector returns the detector of a node.
func NewOutageDetector(n OutageNode) *OutageDetector {
	d := &OutageDetector{node: n, probing: make(chan struct{}, 1)}
	d.last.Store(new(probe))
	return d
}

// shardedRing returns the node's ring if it has more members than replicas, and otherwise nil.
func (d *OutageDetector) shardedRing() *ring.Ring {
	if d == nil {
		return nil
	}
	if r := d.node.Ring(); r != nil && len(r.Members()) > r.Copies() {
		return r
	}
	return nil
}

// MinFailures returns how many members must fail to cause a partial outage, or 0 if there can be none.
func (d *OutageDetector) MinFailures() int {
	if r := d.shardedRing(); r != nil {
		return (r.Copies() + 1) / 2
	}
	return 0
}

// KnownDown reports whether gossip shows that a journal's head has no quorum, in a partial or a total outage.
func (d *OutageDetector) KnownDown(j claim.Journal) bool {
	return d != nil && !d.node.MajorityUp(format.HeadKey(j))
}

// Known returns the view of gossip, which takes seconds to notice a failure.
func (d *OutageDetector) Known() OutageView {
	if r := d.shardedRing(); r != nil {
		return newOutageView(r, d.node.Members())
	}
	return OutageView{}
}

// Suspected is like Known, and also counts the members as down that have missed a recent probe.
func (d *OutageDetector) Suspected() OutageView {
	v := d.Known()
	if v.ring == nil {
		return v
	}
	if last := d.last.Load(); last.ring == v.ring && time.Since(last.finished) < suspectFor {
		v.down = append(v.down, last.down...)
	}
	return v
}

// Probe returns the view in which only the members that answer are up. Concurrent callers share one probe.
func (d *OutageDetector) Probe(ctx context.Context) OutageView {
	r := d.shardedRing()
	if r == nil {
		return OutageView{}
	}
	select {
	case d.probing <- struct{}{}:
		defer func() { <-d.probing }()
	case <-ctx.Done():
		return OutageView{}
	}
	if last := d.last.Load(); time.Since(last.finished) < time.Duration(len(r.Members()))*reusePerMember {
		return last.OutageView
	}
	v := d.askMembers(ctx, r)
	if ctx.Err() != nil { // The members had no time to answer.
		return OutageView{}
	}
	d.last.Store(&probe{OutageView: v, finished: time.Now()})
	return v
}

func (d *OutageDetector) askMembers(ctx context.Context, r *ring.Ring) OutageView {
	options := ask.Options[string]{Timeout: timelimit.Of(probeTimeout)}
	var up []string
	for _, reply := range ask.All(ctx, d.node.Members(), options, d.probe) {
		if reply.Err == nil {
			up = append(up, reply.Member)
		}
	}
	return newOutageView(r, up)
}

// probe returns an error unless a member answers.
func (d *OutageDetector) probe(ctx context.Context, member string) (_ struct{}, err error) {
	if member != d.node.Name() {
		_, err = d.node.Send(ctx, member, true, []byte{format.RoomMessage})
	}
	return struct{}{}, err
}
