package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/cespare/xxhash/v2"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/caspaxos"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/replica"
	"github.com/thunderdb/thunderdb/node/topology"
)

var _ peer.Handler = (*Node)(nil)

// Serve runs what another node asks of this one: as a replica, or as the
// coordinator. It never forwards.
func (n *Node) Serve(ctx context.Context, call *peer.Call) {
	if call.Lane == peer.Messages || call.Lane == peer.Transactions {
		n.deliver(ctx, call)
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
	if s := n.keeper.State(); s != nil && len(call.Ops) > 0 && depends(&call.Ops[0]) {
		n.coordinateCall(ctx, s, call)
	} else {
		n.coordinateAllHere(ctx, call)
	}
	// The sender learns the ring from this node, and would be refused again otherwise.
	_ = n.learnFrom(ctx, firstRefusal(call.Results))
}

// Scan returns what this node's store holds of a range of partitions, tombstones and expired
// entries included. Its errors are peer.ErrStale for whoever does not know the newest ring,
// kv.ErrNoScan, and the store's.
func (n *Node) Scan(ctx context.Context, req peer.ScanRequest) (peer.ScanPage, error) {
	return n.replica.Scan(ctx, req)
}

// coordinateAllHere coordinates the operations of a call, see runAll.
func (n *Node) coordinateAllHere(ctx context.Context, call *peer.Call) {
	a, err := n.admit(ctx, call.Ring, call.Read)
	if errors.Is(err, ErrNotReady) { // which does not travel: another may coordinate
		err = fmt.Errorf("%s: %w: %w", n.cfg.Name, peer.ErrUnavailable, err)
	}
	if err != nil {
		kv.FailAll(call.Results, unbegun(err))
		return
	}
	defer a.release()
	a.room = call.Room
	n.runAll(ctx, a, call.Ops, call.Results)
}

// coordinateCall is coordinateAllHere, in a group with other calls if possible.
func (n *Node) coordinateCall(ctx context.Context, s *topology.State, call *peer.Call) {
	switch {
	case !groupable(s, call.Ops...):
		n.coordinateAllHere(ctx, call)
	case depends(&call.Ops[0]):
		n.batches.do(ctx, call)
	default:
		n.groups.do(ctx, call)
	}
}

// coordinateHere coordinates a call of one operation for a client of this node.
func (n *Node) coordinateHere(ctx context.Context, s *topology.State, call *peer.Call, dst []byte) {
	if groupable(s, call.Ops...) && s.Confirmed {
		n.coordinateCall(ctx, s, call)
		return
	}
	a, err := n.admit(ctx, call.Ring, call.Read)
	if err != nil {
		call.Results[0] = kv.Result{Err: unbegun(err)}
		return
	}
	defer a.release()
	call.Results[0] = n.coordinate(ctx, a, &call.Ops[0], dst)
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
	case op.Verb.IsWrite() && depends(op), op.Verb == kv.Barrier:
		var results [1]kv.Result
		acceptors{n, a.s}.propose(ctx, []kv.Op{*op}, results[:])
		return results[0]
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
	return kv.Result{Err: peer.NotSent(fmt.Errorf("%s does not support %s: upgrade it: %w", n.cfg.Name, what, peer.ErrUnavailable))}
}

// Operations that come together are run together where they are alike: a
// store that waits for a disk, or replicas that are asked, are then waited for
// once for all of them.

// atOnce is how many keys of one run are asked for singly at once.
const atOnce = 64

// maxWriting is how many keys of a run are locked at once, so that replicas
// that take their time hold up few others.
const maxWriting = 256

// maxSingle is how many operations of kind single run at once, each with a value in memory.
const maxSingle = 16

// kind is how a node runs an operation.
type kind int

const (
	foreign kind = iota // this node is no replica of the key
	reading
	writing
	blind     // a put that nobody wants an answer of
	creating  // the same, where its key has no value
	proposing // a write that depends on what several replicas hold
	single    // runs by itself: a dependent write with one replica, or an unknown operation
)

func (n *Node) kindOf(s *topology.State, op *kv.Op) kind {
	switch {
	case !s.Reads(n.id, s.Ring.Partition(op.Key)):
		return foreign
	case op.Verb == kv.Get:
		return reading
	case creates(op):
		return creating
	case op.Verb == kv.Barrier:
		return proposing
	case !op.Verb.IsWrite(), op.Verb == kv.Update && n.cfg.Functions[op.Change.Func] == nil:
		return single
	case depends(op) && n.alone(s, s.Ring.Partition(op.Key)):
		return single
	case depends(op):
		return proposing
	case op.Verb == kv.Put && op.Blind:
		return blind
	}
	return writing
}

// runAll coordinates operations, in order where they are on one key. One on a key of which
// this node is no replica has the error peer.ErrStale. Once an operation is refused so, those
// behind it are, too.
func (n *Node) runAll(ctx context.Context, a *admission, ops []kv.Op, results []kv.Result) {
	answers := 0 // bytes that writes have returned
	for len(ops) > 0 {
		k, end := n.nextRun(a.s, ops)
		now, out := ops[:end], results[:end]
		switch {
		case k == foreign:
			kv.FailAll(out, replica.Stale(n.cfg.Name, a.s))
		case end == 1 && k != creating:
			out[0] = n.coordinate(ctx, a, &now[0], nil)
		case k == proposing:
			end = acceptors{n, a.s}.propose(ctx, now, out)
			out = out[:end]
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
		stop := firstRefusal(out)
		for i := 0; i < len(out) && k != reading; i++ {
			answers += len(out[i].Entry.Value)
		}
		if stop == nil && a.room > 0 && answers >= a.room {
			stop = peer.ErrLater
		}
		if stop != nil {
			kv.FailAll(results, stop)
			return
		}
	}
}

// nextRun returns how many of the first operations can run together, and their kind.
func (n *Node) nextRun(s *topology.State, ops []kv.Op) (k kind, end int) {
	k, end = n.kindOf(s, &ops[0]), 1
	switch k {
	case writing, creating:
		ops = ops[:min(len(ops), maxWriting)]
	case proposing:
		ops = ops[:min(len(ops), caspaxos.MaxBatch)]
	case single:
		ops = ops[:min(len(ops), maxSingle)]
	}
	for end < len(ops) && n.kindOf(s, &ops[end]) == k && (k != proposing || ops[end].Need == ops[0].Need) {
		end++
	}
	if k == writing || k == creating || k == single {
		end = distinct(ops[:end])
	}
	return k, end
}

// firstRefusal returns the first peer.ErrStale among results, or nil.
func firstRefusal(results []kv.Result) error {
	for i := range results {
		if errors.Is(results[i].Err, peer.ErrStale) {
			return results[i].Err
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
