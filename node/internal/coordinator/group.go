package coordinator

import (
	"cmp"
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

// Group commit. Writes that other nodes forward come together, for they gather in a lane. Those of
// this node's own clients gather here, and so share one round with the replicas. Writes that depend
// on their keys gather in groups of their own, forwarded ones too, because they contend for keys:
//
//  1. A write that finds none under way is coordinated at once, by its caller.
//  2. Those that come meanwhile form a group. It begins when the one before has ended, or takes
//     too long. Nobody waits for more to come.
//  3. A group has copies of its writes, and the earliest of their deadlines. So a caller may
//     leave, and nothing is stamped after its deadline.
//  4. The writes of a group wait for each other's keys and replicas. So none gathers while one is
//     overdue: a key that is stuck holds up only those that came with it.
//  5. What is in a hurry, or does not fit the group that gathers, is coordinated by itself.
const (
	groupedOps    = maxWriting / 4        // of one call
	groupBytes    = 256 << 10             // of keys and values
	groupPatience = 50 * time.Millisecond // with the one before
	groupHurry    = 20 * groupPatience    // a write with less time left is in one
	// batchPatience is for dependent writes. They take two rounds, and cost far more one by one.
	batchPatience = 5 * groupPatience
)

// writeGroups gathers writes. It is safe for concurrent use.
type writeGroups struct {
	coordinate func(context.Context, *peer.Call)
	background *sync.WaitGroup // has the groups
	patience   time.Duration   // with the group before; 0 means groupPatience
	room       int             // of a group's call, see peer.Call

	mu      sync.Mutex  // guards what follows, and a group while it is open
	last    *writeGroup // nil once it has ended
	overdue int         // how many groups are
}

// writeGroup is writes that are coordinated together.
type writeGroup struct {
	open            bool // writes may join
	overdue, ended  bool
	call            peer.Call
	bytes           int
	first, earliest time.Time     // of the deadlines
	spread          time.Duration // how far they may be from the first: a hundredth of its time
	done            chan struct{} // closed when call has its results
}

// groupable reports whether ops are a few small writes of one kind that wait for a majority of several replicas.
func groupable(s *topology.State, ops ...kv.Op) bool {
	if s.Ring.Copies() <= 1 || len(ops) == 0 || len(ops) > groupedOps {
		return false
	}
	kind := opkind.Of(&ops[0])
	for i := range ops {
		if opkind.Of(&ops[i]) != kind || ops[i].Need != 0 {
			return false
		}
	}
	return (kind.Plain() || kind == opkind.Dependent) && BytesOf(ops) <= groupBytes/16
}

// BytesOf returns the size of the operations' keys and values.
func BytesOf(ops []kv.Op) (size int) {
	for i := range ops {
		size += sizeOf(&ops[i])
	}
	return size
}

// do has a groupable call coordinated, and fills its results. If ctx is cancelled, the writes may
// still be done until its deadline.
func (gs *writeGroups) do(ctx context.Context, call *peer.Call) {
	deadline, limited := ctx.Deadline()
	if !limited || time.Until(deadline) < groupHurry || ctx.Err() != nil {
		gs.coordinate(ctx, call)
		return
	}
	gs.mu.Lock()
	g := gs.last
	if g == nil {
		gs.last = &writeGroup{done: make(chan struct{})} // for the next to wait for
		defer gs.end(gs.last)
	}
	if g == nil || gs.overdue > 0 || g.open && !g.suits(call, deadline) {
		gs.mu.Unlock()
		gs.coordinate(ctx, call)
		return
	}
	if !g.open {
		g = gs.begin(ctx, call, deadline)
	}
	at := g.add(call.Ops, deadline)
	gs.mu.Unlock()
	select {
	case <-g.done:
	case <-httpconn.Cancelled(ctx):
		if errors.Is(ctx.Err(), context.Canceled) {
			kv.FailAll(call.Results, fmt.Errorf("wait for the replicas: %w", ctx.Err()))
			return
		}
		<-g.done // its deadline has passed, too, and it knows who holds what
	}
	copy(call.Results, g.call.Results[at:])
	if later := slices.IndexFunc(call.Results, func(r kv.Result) bool { return errors.Is(r.Err, peer.ErrLater) }); later >= 0 {
		rest := *call
		rest.Ops, rest.Results = call.Ops[later:], call.Results[later:]
		gs.coordinate(ctx, &rest)
	}
}

// begin opens a group for calls like this one, which follows the last. mu is held.
func (gs *writeGroups) begin(ctx context.Context, like *peer.Call, deadline time.Time) *writeGroup {
	before := gs.last
	g := &writeGroup{
		open: true, first: deadline, earliest: deadline, spread: time.Until(deadline) / 100, done: make(chan struct{}),
		call: peer.Call{Ring: like.Ring, Read: like.Read, Room: gs.room, Ops: make([]kv.Op, 0, len(before.call.Ops))},
	}
	gs.last = g
	gs.background.Go(func() {
		defer gs.end(g)
		select {
		case <-before.done:
		case <-time.After(cmp.Or(gs.patience, groupPatience)):
		}
		gs.mu.Lock()
		g.open = false
		if before.overdue = !before.ended; before.overdue {
			gs.overdue++
		}
		gs.mu.Unlock()
		ctx, cancel := context.WithDeadline(context.WithoutCancel(ctx), g.earliest)
		defer cancel()
		g.call.Results = make([]kv.Result, len(g.call.Ops))
		gs.coordinate(ctx, &g.call)
	})
	return g
}

// end lets a group's callers go on, and the next group.
func (gs *writeGroups) end(g *writeGroup) {
	gs.mu.Lock()
	if gs.last == g {
		gs.last = nil
	}
	if g.ended = true; g.overdue {
		gs.overdue--
	}
	gs.mu.Unlock()
	close(g.done)
}

func (g *writeGroup) suits(call *peer.Call, deadline time.Time) bool {
	return call.Ring == g.call.Ring && call.Read == g.call.Read && opkind.Of(&call.Ops[0]) == opkind.Of(&g.call.Ops[0]) &&
		deadline.Sub(g.first).Abs() <= g.spread
}

// add copies writes into the group, and returns where the first of them is.
func (g *writeGroup) add(ops []kv.Op, deadline time.Time) (at int) {
	at = len(g.call.Ops)
	for i := range ops {
		g.call.Ops = append(g.call.Ops, cloneOp(&ops[i]))
	}
	if deadline.Before(g.earliest) {
		g.earliest = deadline
	}
	g.bytes += BytesOf(ops)
	g.open = g.bytes < groupBytes && len(g.call.Ops)+groupedOps <= maxWriting
	return at
}

// cloneOp returns a copy that shares no memory with op.
func cloneOp(op *kv.Op) kv.Op {
	mine, buf := *op, make([]byte, 0, sizeOf(op))
	take := func(b []byte) []byte {
		if b == nil {
			return nil
		}
		buf = append(buf, b...)
		return buf[len(buf)-len(b) : len(buf) : len(buf)]
	}
	mine.Key, mine.Value, mine.Tag = take(op.Key), take(op.Value), take(op.Tag)
	if op.If != nil {
		condition := *op.If
		condition.Match, condition.NoneMatch = slices.Clone(condition.Match), slices.Clone(condition.NoneMatch)
		mine.If = &condition
	}
	if op.Change != nil {
		mine.Change = &kv.Change{Func: op.Change.Func, Args: make([][]byte, len(op.Change.Args))}
		for i, arg := range op.Change.Args {
			mine.Change.Args[i] = take(arg)
		}
	}
	return mine
}

// sizeOf returns the size of an operation's byte strings.
func sizeOf(op *kv.Op) int {
	size := len(op.Key) + len(op.Value) + len(op.Tag)
	if op.Change != nil {
		for _, arg := range op.Change.Args {
			size += len(arg)
		}
	}
	return size
}
