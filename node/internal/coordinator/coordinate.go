package coordinator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/cespare/xxhash/v2"

	"github.com/thunderdb/thunderdb/internal/vocab/opkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/caspaxos"
	"github.com/thunderdb/thunderdb/node/internal/member"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/replica"
	"github.com/thunderdb/thunderdb/node/topology"
)

// coordinateAllHere coordinates the operations of a call, see runAll.
func (n *Coordinator) coordinateAllHere(ctx context.Context, call *peer.Call) {
	a, err := n.admit(ctx, call.Ring, call.Read)
	if errors.Is(err, member.ErrNotReady) { // the peer protocol lacks it; another replica may coordinate
		err = fmt.Errorf("%s: %w: %w", n.Self.Name, peer.ErrUnavailable, err)
	}
	if err != nil {
		kv.FailAll(call.Results, unbegun(err))
		return
	}
	defer a.release()
	a.room = call.Room
	a.from = call.From
	n.runAll(ctx, a, call.Ops, call.Results)
}

// Origin says where a call comes from.
type Origin uint8

const (
	// Local is a call from a client of this node.
	Local Origin = iota
	// Forwarded is a call from another node.
	Forwarded
)

// All is coordinateAllHere, in a group with other calls if possible.
func (n *Coordinator) All(ctx context.Context, s *topology.State, call *peer.Call, origin Origin) {
	switch {
	case origin == Forwarded && (s == nil || len(call.Ops) == 0 || opkind.Of(&call.Ops[0]) != opkind.Dependent), !groupable(s, call.Ops...):
		n.coordinateAllHere(ctx, call)
	case opkind.Of(&call.Ops[0]) == opkind.Dependent:
		n.batches.do(ctx, call)
	default:
		n.groups.do(ctx, call)
	}
}

// One coordinates a call of one operation for a client of this node.
func (n *Coordinator) One(ctx context.Context, s *topology.State, call *peer.Call, dst []byte) {
	if groupable(s, call.Ops...) && s.Confirmed {
		n.All(ctx, s, call, Local)
		return
	}
	a, err := n.admit(ctx, call.Ring, call.Read)
	if err != nil {
		call.Results[0] = kv.Result{Err: unbegun(err)}
		return
	}
	defer a.release()
	if !a.s.Coordinates(n.Self.ID, a.s.Ring.Partition(call.Ops[0].Key)) { // The ring has changed since this node was chosen.
		call.Results[0] = kv.Result{Err: replica.Stale(n.Self.Name, a.s)}
		return
	}
	call.Results[0] = n.coordinate(ctx, a, &call.Ops[0], dst)
}

// admission holds the ring state of coordinated operations. No newer ring is acknowledged until it is released.
type admission struct {
	s    *topology.State
	room int    // for the values of reads, see peer.Call
	from string // the node that has forwarded the operations, or ""
}

// admit waits for the sender's ring versions, and returns an admission that the caller must release.
// The error is ErrNotReady or peer.ErrUnavailable.
func (n *Coordinator) admit(ctx context.Context, ring, read uint64) (*admission, error) {
	if err := n.Replica.AwaitRing(ctx, ring, read); err != nil {
		_, notReady := n.Self.State()
		return nil, cmp.Or(notReady, err)
	}
	return &admission{s: n.Self.Keeper.Acquire()}, nil
}

func (a *admission) release() { a.s.Release() }

// coordinate runs one operation on a key of which this node is a replica.
func (n *Coordinator) coordinate(ctx context.Context, a *admission, op *kv.Op, dst []byte) kv.Result {
	switch kind := opkind.Of(op); {
	case kind == opkind.Read:
		return n.get(ctx, a.s, op, dst)
	case kind == opkind.Other:
		return kv.Result{Err: n.Self.Unsupported(fmt.Sprintf("operation %d", op.Verb))}
	case n.evaluator.lacksFunction(op):
		return kv.Result{Err: n.Self.Unsupported(fmt.Sprintf("the function %q", op.Change.Func))}
	case kind != opkind.Barrier && op.Need <= 1 && alone(a.s, a.s.Ring.Partition(op.Key)):
		return n.writeAlone(ctx, a.s, op)
	case kind.Plain():
		var results [1]kv.Result
		n.writeAll(ctx, a, []kv.Op{*op}, results[:])
		return results[0]
	}
	var results [1]kv.Result
	acceptors{n: n, s: a.s}.propose(ctx, a.from, []kv.Op{*op}, results[:])
	return results[0]
}

// Adjacent operations of one kind form a run, which waits for the store or the replicas only once.
const (
	// atOnce limits the keys of a run that are read individually at a time.
	atOnce = 64
	// maxWriting limits the keys that a run locks, so that slow replicas delay few other writes.
	maxWriting = 256
	// maxSingle limits a run of kind single, whose operations each hold a value in memory.
	maxSingle = 16
)

// The kinds of runs that depend on this node rather than on the operation.
const (
	single  = opkind.Other    // each operation runs separately
	foreign = ^opkind.Kind(0) // this node is not a replica of the keys
)

// kindOf returns the kind of run that an operation can join.
func (n *Coordinator) kindOf(s *topology.State, op *kv.Op) opkind.Kind {
	kind, p := opkind.Of(op), s.Ring.Partition(op.Key)
	switch {
	case !s.Reads(n.Self.ID, p):
		return foreign
	case kind == opkind.Barrier:
		return opkind.Dependent
	case kind == opkind.Dependent && (alone(s, p) || n.evaluator.lacksFunction(op)):
		return single
	}
	return kind
}

// runAll coordinates operations, in order for each key. If this node is not a replica of a key, that
// operation and all later ones fail with peer.ErrStale.
func (n *Coordinator) runAll(ctx context.Context, a *admission, ops []kv.Op, results []kv.Result) {
	answers := 0 // bytes that writes have returned
	for len(ops) > 0 {
		k, end := n.nextRun(a.s, ops)
		now, out := ops[:end], results[:end]
		switch {
		case k == foreign:
			kv.FailAll(out, replica.Stale(n.Self.Name, a.s))
		case end == 1 && k != opkind.Create:
			out[0] = n.coordinate(ctx, a, &now[0], nil)
		case k == opkind.Dependent:
			end = acceptors{n: n, s: a.s}.propose(ctx, a.from, now, out)
			out = out[:end]
		case k == single:
			inParallel(end, func(i int) func() {
				return func() { out[i] = n.coordinate(ctx, a, &now[i], nil) }
			})
		case k == opkind.Read:
			n.getAll(ctx, a, now, out)
		default:
			n.writeAll(ctx, a, now, out)
		}
		ops, results = ops[end:], results[end:]
		stop := FirstRefusal(out)
		for i := 0; i < len(out) && k != opkind.Read; i++ {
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
func (n *Coordinator) nextRun(s *topology.State, ops []kv.Op) (k opkind.Kind, end int) {
	k, end = n.kindOf(s, &ops[0]), 1
	switch k {
	case opkind.Write, opkind.Create:
		ops = ops[:min(len(ops), maxWriting)]
	case opkind.Dependent:
		ops = ops[:min(len(ops), caspaxos.MaxBatch)]
	case single:
		ops = ops[:min(len(ops), maxSingle)]
	}
	for end < len(ops) && n.kindOf(s, &ops[end]) == k && (k != opkind.Dependent || ops[end].Need == ops[0].Need) {
		end++
	}
	if k == opkind.Write || k == opkind.Create || k == single {
		end = distinct(ops[:end])
	}
	return k, end
}

// FirstRefusal returns the first peer.ErrStale among results, or nil.
func FirstRefusal(results []kv.Result) error {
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

// inParallel runs the functions that work returns for 0 to n-1, atOnce at a time. It skips nil.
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
