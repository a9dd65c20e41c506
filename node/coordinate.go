package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/cespare/xxhash/v2"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/replica"
	"github.com/thunderdb/thunderdb/node/topology"
)

var _ peer.Handler = (*Node)(nil)

// Serve runs what another node asks of this one: as a replica, or as the
// coordinator. It never forwards.
func (n *Node) Serve(ctx context.Context, call *peer.Call) {
	if call.Lane == peer.Messages {
		n.deliver(call)
		return
	}
	if call.Lane == peer.ReplicaReads || call.Lane == peer.ReplicaWrites {
		n.replica.Serve(ctx, call)
		return
	}
	if err := n.barred(); err != nil && call.Lane == peer.Writes { // another may coordinate
		kv.FailAll(call.Results, peer.NotSent(fmt.Errorf("%s: %w: %w", n.cfg.Name, peer.ErrUnavailable, err)))
		return
	}
	refusal := n.serveRouted(ctx, call)
	_ = n.learnFrom(ctx, refusal) // for who asked, and learns the ring here; else that one is refused again
}

// Scan returns what this node's store holds of a range of partitions, tombstones and expired
// entries included. Its errors are peer.ErrStale for whoever does not know the newest ring,
// kv.ErrNoScan, and the store's.
func (n *Node) Scan(ctx context.Context, req peer.ScanRequest) (peer.ScanPage, error) {
	return n.replica.Scan(ctx, req)
}

// serveRouted coordinates the operations of a call, see runAll.
func (n *Node) serveRouted(ctx context.Context, call *peer.Call) (refusal error) {
	a, err := n.admit(ctx, call.Ring, call.Read)
	if errors.Is(err, ErrNotReady) { // which does not travel: another may coordinate
		err = peer.NotSent(fmt.Errorf("%s: %w: %w", n.cfg.Name, peer.ErrUnavailable, err))
	}
	if err != nil {
		kv.FailAll(call.Results, err)
		return nil
	}
	defer a.release()
	a.room = call.Room
	return n.runAll(ctx, a, call.Ops, call.Results)
}

// coordinateAllHere coordinates the operations of a call for clients of this node.
func (n *Node) coordinateAllHere(ctx context.Context, call *peer.Call) {
	_ = n.serveRouted(ctx, call) // what it refuses stands in the results
}

// coordinateHere coordinates an operation for a client of this node.
func (n *Node) coordinateHere(ctx context.Context, s *topology.State, op *kv.Op, dst []byte) kv.Result {
	if groupable(s, *op) && s.Confirmed {
		c := newCallOfOne(s, op)
		defer c.free()
		n.groups.do(ctx, &c.Call)
		return c.Results[0]
	}
	a, err := n.admit(ctx, s.Version(), s.Read.Version())
	if err != nil {
		return kv.Result{Err: err}
	}
	defer a.release()
	return n.coordinate(ctx, a, op, dst)
}

// admission is what the operations that this node coordinates run under. No
// newer ring version is acknowledged before it is released.
type admission struct {
	s    *topology.State
	room int // for the values of reads, see peer.Call
}

// admit returns an admission under ring versions at least as new as those that
// a sender knows. Its caller releases it. The error is ErrNotReady, or
// peer.ErrUnavailable.
func (n *Node) admit(ctx context.Context, ring, read uint64) (*admission, error) {
	if err := n.replica.AwaitRing(ctx, ring, read); err != nil {
		_, notReady := n.state()
		return nil, cmp.Or(notReady, err)
	}
	return &admission{s: n.keeper.Acquire()}, nil
}

func (a *admission) release() { a.s.Release() }

// coordinate runs one operation on a key of which this node is a replica.
func (n *Node) coordinate(ctx context.Context, a *admission, op *kv.Op, dst []byte) kv.Result {
	switch {
	case op.Verb == kv.Get:
		return n.get(ctx, a.s, op, dst)
	case op.Verb == kv.Update && n.cfg.Functions[op.Change.Func] == nil:
		return n.unknown(fmt.Sprintf("the function %q", op.Change.Func))
	case op.Verb.IsWrite() && op.Need <= 1 && n.alone(a.s, a.s.Ring.Partition(op.Key)):
		return n.writeAlone(ctx, a.s, op)
	case op.Verb.IsWrite() && depends(op):
		return n.writeIf(ctx, a.s, op)
	case op.Verb.IsWrite():
		var results [1]kv.Result
		n.writeAll(ctx, a, []kv.Op{*op}, results[:])
		return results[0]
	}
	return n.unknown(fmt.Sprintf("operation %d", op.Verb))
}

// unknown is the result of what newer versions of this software can do. Another replica may be
// of such a one.
func (n *Node) unknown(what string) kv.Result {
	return kv.Result{Err: peer.NotSent(fmt.Errorf("%s does not know %s, it runs an older version: %w", n.cfg.Name, what, peer.ErrUnavailable))}
}

// Operations that come together are run together where they are alike: a
// store that waits for a disk, or replicas that are asked, are then waited for
// once for all of them.

// atOnce is how many keys of one run are asked for singly at once.
const atOnce = 64

// maxWriting is how many keys of a run are locked at once, so that replicas
// that take their time hold up few others.
const maxWriting = 256

// maxJudged is how many writes of a run are judged at once by what their keys hold: the
// values of all replicas are in memory meanwhile.
const maxJudged = 16

// kind is how a node runs an operation.
type kind int

const (
	foreign kind = iota // this node is no replica of the key
	reading
	writing
	blind    // a put that nobody wants an answer of
	creating // the same, where its key has no value
	single   // what is run by itself: a write that depends on what its key holds, or what is no operation of a client
)

func (n *Node) kindOf(s *topology.State, op *kv.Op) kind {
	switch {
	case !s.Reads(n.id, s.Ring.Partition(op.Key)):
		return foreign
	case op.Verb == kv.Get:
		return reading
	case creates(op):
		return creating
	case !op.Verb.IsWrite() || depends(op):
		return single
	case op.Verb == kv.Put && op.Blind:
		return blind
	}
	return writing
}

// runAll coordinates operations, in order where they are on one key. One on a key of which
// this node is no replica has the error peer.ErrStale. Once an operation is refused so, those
// behind it are, too, and that is returned.
func (n *Node) runAll(ctx context.Context, a *admission, ops []kv.Op, results []kv.Result) (refusal error) {
	for len(ops) > 0 {
		k, end := n.kindOf(a.s, &ops[0]), 1
		for end < len(ops) && n.kindOf(a.s, &ops[end]) == k {
			end++
		}
		switch k {
		case writing, creating:
			end = distinct(ops[:min(end, maxWriting)])
		case single:
			end = distinct(ops[:min(end, maxJudged)])
		}
		now, out := ops[:end], results[:end]
		switch {
		case k == foreign:
			kv.FailAll(out, replica.Stale(n.cfg.Name, a.s))
		case end == 1 && k != creating:
			out[0] = n.coordinate(ctx, a, &now[0], nil)
		case k == single:
			inParallel(end, func(i int) func() {
				return func() { out[i] = n.coordinate(ctx, a, &now[i], nil) }
			})
		case k == reading:
			n.getAll(ctx, a, now, out)
		default:
			n.writeAll(ctx, a, now, out)
		}
		ops, results = ops[end:], results[end:]
		if at := slices.IndexFunc(out, func(r kv.Result) bool { return errors.Is(r.Err, peer.ErrStale) }); at >= 0 {
			kv.FailAll(results, out[at].Err)
			return out[at].Err
		}
	}
	return nil
}

// distinct returns how many of the first ops are on different keys.
func distinct(ops []kv.Op) int {
	seen := make(map[uint64]struct{}, len(ops))
	for i := range ops {
		// Two keys of one hash only end the run early.
		hash := xxhash.Sum64(ops[i].Key)
		if _, again := seen[hash]; again {
			return i
		}
		seen[hash] = struct{}{}
	}
	return len(ops)
}

// inParallel runs what work returns for each of n, where it is not nil, some at
// a time.
func inParallel(n int, work func(i int) func()) {
	var working sync.WaitGroup
	free := make(chan struct{}, atOnce)
	for i := range n {
		do := work(i)
		if do == nil {
			continue
		}
		free <- struct{}{}
		working.Go(func() {
			defer func() { <-free }()
			do()
		})
	}
	working.Wait()
}
