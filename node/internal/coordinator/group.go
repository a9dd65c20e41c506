package coordinator

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/network/httpconn"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/distance"
	"github.com/thunderdb/thunderdb/node/peer"
)

// This file implements group commit: concurrent small writes share their rounds with the replicas, whatever
// their kind, and whether they come from this node's clients or from other nodes.
//
//  1. If no group is running, a call runs at once, on its caller's goroutine. It never waits for more calls.
//  2. The calls that arrive meanwhile wait in a queue. They start together when the newest group has ended,
//     or has run for groupPatience. An eager queue omits this rule. So does one whose groups mostly wait for the
//     network or a disk, up to maxOverlappingGroups; their rounds then share frames instead. On a machine with
//     many CPUs, so do calls that fill a group; see [distance.Parallelism].
//  3. A call also waits until no running group has one of its keys, and no earlier call waits for one. So the
//     writes of a busy key gather however long a round takes, and a stuck key does not delay the others.
//  4. A group has copies of its writes, and the earliest of their deadlines. So a caller may leave, and no
//     write gets its version after its deadline.
//  5. A call whose deadline is near runs by itself.
//
// The queue only decides what runs together. The keys' locks (lock.go) keep writes apart.
//
// There is no batching timer, which would slow a single client without raising throughput.
const (
	// maxGroupOps limits the operations of a group, so that they are one run.
	maxGroupOps = maxLockedKeys
	// maxGroupBytes limits the keys and values of a group.
	maxGroupBytes = 256 << 10
	// groupPatience is how long calls wait for a group that has none of their keys.
	groupPatience = 50 * time.Millisecond
	// maxOverlappingGroups is the number of running groups from which calls gather, however distant the replicas are.
	maxOverlappingGroups = 24
	// groupRounds is how many rounds a group usually takes at most: prepare and accept.
	groupRounds = 2
	// minTimeToGroup is how far away a call's deadline must be for it to wait in the queue.
	minTimeToGroup = 4 * groupPatience
)

// groupQueue gathers calls into groups. It is safe for concurrent use.
type groupQueue struct {
	// run runs a call. For a group, it also gets the parts that other nodes have forwarded.
	run        func(context.Context, *peer.Call, []forwardedOps)
	background *sync.WaitGroup // It counts the groups' goroutines.
	// eager makes calls wait only for their own keys. It is for a single replica, whose store shares its fsyncs anyway.
	eager     bool
	distances *distance.Table // If it is nil, distance does not affect rule 2.
	unused    sync.Pool       // It has values of *queuedCall.

	mu      sync.Mutex    // It guards the fields below, and the group of each queued call.
	waiting []*queuedCall // These are in the order of their arrival.
	busy    stripeSet     // It has the locks of the running groups.
	newest  *group        // It is the group that started last, or nil once that has ended.
	running int           // It counts the running groups.
	took    distance.BatchTime
	timer   *time.Timer // It looks at the queue again. It is nil until a call has waited.
	ticking bool        // It says that timer is set.
}

// queuedCall is a call whose caller waits in groupQueue.do.
type queuedCall struct {
	ctx      context.Context
	call     *peer.Call
	deadline time.Time
	bytes    int
	stripes  []uint16 // These are the locks of its keys.

	// released receives once: when group has ended, or with a nil group when the call must run by itself.
	released chan struct{}
	group    *group
	first    int // It is the index of the call's first operation in the group.
}

// newCall returns a pooled call that is not queued yet.
func (q *groupQueue) newCall(ctx context.Context, call *peer.Call, deadline time.Time) *queuedCall {
	qc, ok := q.unused.Get().(*queuedCall)
	if !ok {
		qc = &queuedCall{released: make(chan struct{}, 1)}
	}
	qc.ctx = ctx
	qc.call = call
	qc.deadline = deadline
	qc.bytes = BytesOf(call.Ops)
	for i := range call.Ops {
		qc.stripes = append(qc.stripes, stripeOf(call.Ops[i].Key))
	}
	return qc
}

// free returns a call to the pool. No group or queue may still refer to it.
func (q *groupQueue) free(qc *queuedCall) {
	*qc = queuedCall{released: qc.released, stripes: qc.stripes[:0]}
	q.unused.Put(qc)
}

// do runs a call that fits into a group, and fills its results. If ctx is cancelled, the writes may still
// take effect until its deadline.
func (q *groupQueue) do(ctx context.Context, call *peer.Call) {
	deadline, hasDeadline := ctx.Deadline()
	now := time.Now()
	if !hasDeadline || deadline.Sub(now) < minTimeToGroup || ctx.Err() != nil {
		q.run(ctx, call, nil)
		return
	}
	qc := q.newCall(ctx, call, deadline)
	q.mu.Lock()
	if q.mayStart(now) && len(q.waiting) == 0 && !q.busy.hasAny(qc.stripes) {
		g := &group{started: now} // It only stands for the call, and has no copy of it.
		g.stripes.addAll(qc.stripes)
		q.start(g)
		q.mu.Unlock()
		q.free(qc)
		defer func() { q.launch(q.end(g)) }()
		q.run(ctx, call, nil)
		return
	}
	q.waiting = append(q.waiting, qc)
	var due []*group
	if !q.ticking || !q.busy.hasAny(qc.stripes) { // Otherwise, each call of a busy key would search the queue in vain.
		due = q.startDue(now)
	}
	q.mu.Unlock()
	q.launch(due)
	q.await(qc)
}

// await waits until a queued call has run or is cancelled, and fills its results.
func (q *groupQueue) await(qc *queuedCall) {
	ctx := qc.ctx
	call := qc.call
	select {
	case <-qc.released:
	case <-httpconn.Cancelled(ctx):
		if errors.Is(ctx.Err(), context.Canceled) {
			q.leave(qc)
			kv.FailAll(call.Results, fmt.Errorf("wait for the replicas: %w", ctx.Err()))
			return
		}
		<-qc.released // The group's deadline has passed too, and its results say which replicas have answered.
	}
	g := qc.group
	first := qc.first
	q.free(qc)
	if g == nil {
		q.run(ctx, call, nil)
		return
	}
	copy(call.Results, g.call.Results[first:])

	// The operations whose values did not fit into the group's results have not run.
	later := slices.IndexFunc(call.Results, func(r kv.Result) bool { return errors.Is(r.Err, peer.ErrLater) })
	if later >= 0 {
		rest := *call
		rest.Ops = call.Ops[later:]
		rest.Results = call.Results[later:]
		q.run(ctx, &rest, nil)
	}
}

// leave takes a call out of the queue, unless it has started. Its buffers are not used afterwards.
func (q *groupQueue) leave(qc *queuedCall) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if at := slices.Index(q.waiting, qc); at >= 0 {
		q.waiting = slices.Delete(q.waiting, at, at+1)
	}
}

// mayStart applies rule 2. The caller holds mu.
func (q *groupQueue) mayStart(now time.Time) bool {
	return q.eager || q.newest == nil || now.Sub(q.newest.started) >= groupPatience || q.overlaps() || q.hasFullGroup()
}

// hasFullGroup reports whether enough operations wait to start another group on another CPU. The caller holds mu.
func (q *groupQueue) hasFullGroup() bool {
	if q.distances == nil || !q.distances.Parallelism.AllowsAnother(q.running) {
		return false
	}
	ops := 0
	for _, qc := range q.waiting {
		if q.busy.hasAny(qc.stripes) {
			continue
		}
		ops += len(qc.call.Ops)
		if ops >= q.distances.Parallelism.FullOps {
			return true
		}
	}
	return false
}

// overlaps reports whether one more group should run while the others wait for their replicas. The caller holds mu.
func (q *groupQueue) overlaps() bool {
	return q.distances != nil && q.running < maxOverlappingGroups && q.took.FavorsOverlap(q.distances.UsualWriteWait(), groupRounds)
}

// start records that a group is running. The caller holds mu.
func (q *groupQueue) start(g *group) {
	q.busy.addSet(&g.stripes)
	q.newest = g
	q.running++
}

// startDue starts the groups that need wait no longer, and returns them. The caller holds mu, and must run them.
func (q *groupQueue) startDue(now time.Time) (due []*group) {
	if len(q.waiting) > 0 && q.mayStart(now) {
		for g := q.gather(now); g != nil; g = q.gather(now) {
			q.start(g)
			due = append(due, g)
		}
	}
	if len(q.waiting) > 0 && !q.ticking {
		q.setTimer(now)
	}
	return due
}

// gather takes from the queue the calls that can run as one group under rule 3. It returns nil if there are none.
func (q *groupQueue) gather(now time.Time) *group {
	var g *group
	blocked := q.busy
	q.waiting = slices.DeleteFunc(q.waiting, func(qc *queuedCall) bool {
		if blocked.hasAny(qc.stripes) || (g != nil && !g.accepts(qc)) {
			blocked.addAll(qc.stripes)
			return false
		}
		if g == nil {
			g = newGroup(qc, now)
		}
		g.add(qc)
		return true
	})
	if g != nil {
		g.copyCalls()
	}
	return g
}

// setTimer makes tick run when the newest group becomes overdue, or else after groupPatience. The caller holds mu.
func (q *groupQueue) setTimer(now time.Time) {
	wait := groupPatience
	if !q.mayStart(now) {
		wait -= now.Sub(q.newest.started)
	}
	q.ticking = true
	if q.timer == nil {
		q.timer = time.AfterFunc(wait, q.tick)
		return
	}
	q.timer.Reset(wait)
}

// tick applies the rules that depend on time.
func (q *groupQueue) tick() {
	now := time.Now()
	q.mu.Lock()
	defer q.mu.Unlock() // The waiting callers keep the node from closing until their groups are counted.
	q.ticking = false
	q.waiting = slices.DeleteFunc(q.waiting, func(qc *queuedCall) bool {
		isUrgent := qc.deadline.Sub(now) < minTimeToGroup
		if isUrgent {
			qc.released <- struct{}{}
		}
		return isUrgent
	})
	q.launch(q.startDue(now))
}

// launch runs groups in the background.
func (q *groupQueue) launch(groups []*group) {
	for _, g := range groups {
		q.background.Go(func() { q.runFrom(g) })
	}
}

// runFrom runs a group, and then one that has waited for it, and so on. That keeps the goroutine's grown stack.
func (q *groupQueue) runFrom(g *group) {
	for {
		ctx, cancel := context.WithDeadline(context.WithoutCancel(g.ctx), g.earliestDeadline)
		g.call.Results = make([]kv.Result, len(g.call.Ops))
		q.run(ctx, &g.call, g.forwarded)
		cancel()
		due := q.end(g)
		for _, qc := range g.members {
			qc.released <- struct{}{}
		}
		if len(due) == 0 {
			return
		}
		q.launch(due[1:])
		g = due[0]
	}
}

// end records that a group has ended. It returns the groups that start now, which the caller must run.
func (q *groupQueue) end(g *group) []*group {
	now := time.Now()
	q.mu.Lock()
	defer q.mu.Unlock()
	q.busy.removeSet(&g.stripes)
	q.running--
	q.took.Add(now.Sub(g.started))
	if q.newest == g {
		q.newest = nil
	}
	return q.startDue(now)
}

// group is calls that run as one.
type group struct {
	ctx     context.Context // It is that of the first call. Only its values are used.
	started time.Time
	members []*queuedCall
	stripes stripeSet
	ops     int
	bytes   int

	earliestDeadline time.Time
	latestDeadline   time.Time

	call      peer.Call
	forwarded []forwardedOps
}

// newGroup returns an empty group for calls with the ring versions of first.
func newGroup(first *queuedCall, now time.Time) *group {
	return &group{
		ctx:              first.ctx,
		started:          now,
		earliestDeadline: first.deadline,
		latestDeadline:   first.deadline,
		call:             peer.Call{Ring: first.call.Ring, Read: first.call.Read, Room: batchValueBytes},
	}
}

// accepts reports whether a call may join the group.
func (g *group) accepts(qc *queuedCall) bool {
	sameRings := qc.call.Ring == g.call.Ring && qc.call.Read == g.call.Read
	fits := g.ops+len(qc.call.Ops) <= maxGroupOps && g.bytes+qc.bytes <= maxGroupBytes
	left := qc.deadline.Sub(g.started)
	shortest := min(left, g.earliestDeadline.Sub(g.started))
	longest := max(left, g.latestDeadline.Sub(g.started))
	return sameRings && fits && timelimit.MayShare(shortest, longest)
}

// add makes a call a member of the group.
func (g *group) add(qc *queuedCall) {
	qc.group = g
	qc.first = g.ops
	g.members = append(g.members, qc)
	g.stripes.addAll(qc.stripes)
	g.ops += len(qc.call.Ops)
	g.bytes += qc.bytes
	if qc.deadline.Before(g.earliestDeadline) {
		g.earliestDeadline = qc.deadline
	}
	if qc.deadline.After(g.latestDeadline) {
		g.latestDeadline = qc.deadline
	}
}

// copyCalls fills the group's call with copies of its members' operations.
func (g *group) copyCalls() {
	g.call.Ops = make([]kv.Op, 0, g.ops)
	buf := make(byteArena, 0, g.bytes)
	for _, qc := range g.members {
		for i := range qc.call.Ops {
			g.call.Ops = append(g.call.Ops, buf.cloneOp(&qc.call.Ops[i]))
		}
		if from := qc.call.From; from != "" {
			g.forwarded = append(g.forwarded, forwardedOps{from: from, ops: g.call.Ops[qc.first:]})
		}
	}
}
