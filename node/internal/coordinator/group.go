package coordinator

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/httpconn"
	"github.com/thunderdb/thunderdb/internal/vocab/opkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/topology"
)

// This file implements group commit: concurrent small writes share their rounds with the replicas.
// Unconditional writes are gathered only from this node's clients, because forwarded ones have already
// gathered in their sender's lane. Dependent writes contend for keys, so forwarded ones are gathered too.
//
//  1. If no write is in progress, a write runs at once, on its caller's goroutine.
//  2. The writes that arrive meanwhile form a group. It starts when the previous one has ended or is
//     overdue, and never waits for more writes.
//  3. A group has copies of its writes, and the earliest of their deadlines. So a caller may leave, and no
//     write gets its version after its deadline.
//  4. The writes of a group wait for each other's keys and replicas. So no group forms while one is
//     overdue, and a stuck key delays only the writes that arrived with it.
//  5. A write runs by itself if its deadline is near, or if it does not fit the open group.
const (
	// maxGroupableOps limits the operations of a call that may join a group.
	maxGroupableOps = maxLockedKeys / 4
	// groupBytes is the size of keys and values at which a group accepts no more.
	groupBytes = 256 << 10
	// plainPatience is how long a group of unconditional writes waits for the previous one.
	plainPatience = 50 * time.Millisecond
	// dependentPatience is longer, because dependent writes take two rounds and cost far more one by one.
	dependentPatience = 5 * plainPatience
	// minTimeToGroup is how far away a write's deadline must be for it to join a group.
	minTimeToGroup = 20 * plainPatience
)

// writeGroups gathers writes into groups. It is safe for concurrent use.
type writeGroups struct {
	run           func(context.Context, *peer.Call)
	background    *sync.WaitGroup // It counts the groups' goroutines.
	patience      time.Duration   // It is how long a group waits for the previous one.
	maxValueBytes int             // It is the Room of a group's call.

	mu      sync.Mutex  // It guards the fields below, each group's state, and an open group's other fields.
	last    *writeGroup // It is the newest group, or nil if that has ended.
	overdue int         // It counts the groups in the state groupOverdue.
}

// groupState is the state of a writeGroup.
type groupState uint8

const (
	// groupOpen means that writes may join the group.
	groupOpen groupState = iota
	// groupClosed means that the group is full or running.
	groupClosed
	// groupOverdue means that the group is still running, and the next one has stopped waiting for it.
	groupOverdue
	// groupEnded means that the group's call has its results.
	groupEnded
)

// writeGroup is writes that run as one call.
type writeGroup struct {
	state groupState
	call  peer.Call
	bytes int
	done  chan struct{} // It is closed when the group has ended.

	firstDeadline    time.Time
	earliestDeadline time.Time
	tolerance        time.Duration // It is how far the other deadlines may be from the first.
}

// groupable reports whether ops are a few small writes of one kind, each to a majority of several replicas.
func groupable(s *topology.State, ops []kv.Op) bool {
	if s.Ring.Copies() <= 1 || len(ops) == 0 || len(ops) > maxGroupableOps {
		return false
	}
	kind := opkind.Of(&ops[0])
	if !kind.Plain() && kind != opkind.Dependent {
		return false
	}
	for i := range ops {
		if opkind.Of(&ops[i]) != kind || ops[i].Need != 0 {
			return false
		}
	}
	return BytesOf(ops) <= groupBytes/16
}

// do runs a groupable call, and fills its results. If ctx is cancelled, the writes may still take effect
// until its deadline.
func (gs *writeGroups) do(ctx context.Context, call *peer.Call) {
	deadline, hasDeadline := ctx.Deadline()
	if !hasDeadline || time.Until(deadline) < minTimeToGroup || ctx.Err() != nil {
		gs.run(ctx, call)
		return
	}
	gs.mu.Lock()
	g := gs.last
	switch {
	case g == nil: // Rule 1 applies. The next writes wait for an empty group that stands for this call.
		g = &writeGroup{state: groupClosed, done: make(chan struct{})}
		gs.last = g
		gs.mu.Unlock()
		defer gs.end(g)
		gs.run(ctx, call)
		return
	case gs.overdue > 0, g.state == groupOpen && !g.accepts(call, deadline):
		gs.mu.Unlock()
		gs.run(ctx, call)
		return
	case g.state != groupOpen:
		g = gs.open(ctx, call, deadline)
	}
	first := g.add(call.Ops, deadline)
	gs.mu.Unlock()
	gs.awaitResults(ctx, g, first, call)
}

// awaitResults fills the results of a call whose operations start at the index first of a group.
func (gs *writeGroups) awaitResults(ctx context.Context, g *writeGroup, first int, call *peer.Call) {
	select {
	case <-g.done:
	case <-httpconn.Cancelled(ctx):
		if errors.Is(ctx.Err(), context.Canceled) {
			kv.FailAll(call.Results, fmt.Errorf("wait for the replicas: %w", ctx.Err()))
			return
		}
		<-g.done // The group's deadline has passed too, and its results say which replicas have answered.
	}
	copy(call.Results, g.call.Results[first:])

	// The operations whose values did not fit into the group's results have not run.
	later := slices.IndexFunc(call.Results, func(r kv.Result) bool { return errors.Is(r.Err, peer.ErrLater) })
	if later >= 0 {
		rest := *call
		rest.Ops = call.Ops[later:]
		rest.Results = call.Results[later:]
		gs.run(ctx, &rest)
	}
}

// open starts a group behind the last one, for calls with the ring versions of first. The caller holds mu.
func (gs *writeGroups) open(ctx context.Context, first *peer.Call, deadline time.Time) *writeGroup {
	previous := gs.last
	g := &writeGroup{
		state: groupOpen,
		call: peer.Call{
			Ring: first.Ring,
			Read: first.Read,
			Room: gs.maxValueBytes,
			Ops:  make([]kv.Op, 0, len(previous.call.Ops)),
		},
		done:             make(chan struct{}),
		firstDeadline:    deadline,
		earliestDeadline: deadline,
		tolerance:        time.Until(deadline) / 100,
	}
	gs.last = g
	gs.background.Go(func() { gs.runAfter(ctx, previous, g) })
	return g
}

// runAfter runs a group once the previous one has ended or is overdue.
func (gs *writeGroups) runAfter(ctx context.Context, previous, g *writeGroup) {
	defer gs.end(g)
	select {
	case <-previous.done:
	case <-time.After(gs.patience):
	}
	gs.mu.Lock()
	if g.state == groupOpen { // A full group is closed already, and may even be overdue.
		g.state = groupClosed
	}
	if previous.state != groupEnded {
		previous.state = groupOverdue
		gs.overdue++
	}
	gs.mu.Unlock()

	ctx, cancel := context.WithDeadline(context.WithoutCancel(ctx), g.earliestDeadline)
	defer cancel()
	g.call.Results = make([]kv.Result, len(g.call.Ops))
	gs.run(ctx, &g.call)
}

// end wakes a group's callers, and the next group.
func (gs *writeGroups) end(g *writeGroup) {
	gs.mu.Lock()
	if gs.last == g {
		gs.last = nil
	}
	if g.state == groupOverdue {
		gs.overdue--
	}
	g.state = groupEnded
	gs.mu.Unlock()
	close(g.done)
}

// accepts reports whether a call may join an open group.
func (g *writeGroup) accepts(call *peer.Call, deadline time.Time) bool {
	sameRings := call.Ring == g.call.Ring && call.Read == g.call.Read
	sameKind := opkind.Of(&call.Ops[0]) == opkind.Of(&g.call.Ops[0])
	return sameRings && sameKind && deadline.Sub(g.firstDeadline).Abs() <= g.tolerance
}

// add copies writes into an open group, and returns the index of the first.
func (g *writeGroup) add(ops []kv.Op, deadline time.Time) (first int) {
	first = len(g.call.Ops)
	for i := range ops {
		g.call.Ops = append(g.call.Ops, cloneOp(&ops[i]))
	}
	if deadline.Before(g.earliestDeadline) {
		g.earliestDeadline = deadline
	}
	g.bytes += BytesOf(ops)
	if g.bytes >= groupBytes || len(g.call.Ops)+maxGroupableOps > maxLockedKeys {
		g.state = groupClosed
	}
	return first
}
