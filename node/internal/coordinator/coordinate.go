package coordinator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/attempt"
	"github.com/thunderdb/thunderdb/node/internal/member"
	"github.com/thunderdb/thunderdb/node/internal/replica"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/topology"
)

// One runs a call of one operation for a client of this node, and fills its result. s is the ring state by
// which this node was chosen. A value that is read from the local store is appended to dst[:0].
func (c *Coordinator) One(ctx context.Context, s *topology.State, call *peer.Call, dst []byte) {
	if q := c.queueFor(s, call.Ops); q != nil && s.Confirmed {
		q.do(ctx, call)
		return
	}
	a, err := c.admit(ctx, call.Ring, call.Read)
	if err != nil {
		call.Results[0] = kv.Result{Err: notSent(err)}
		return
	}
	defer a.release()
	p := choosePath(c.factsOf(a.s, &call.Ops[0], throughOne))
	c.runOnPath(ctx, a, p, call.Ops, call.Results, dst)
}

// All runs the operations of a call, in order for each key, and fills their results. Adjacent reads are
// concurrent, even of one key, so a caller sends only one of those. s is this node's ring state, which may be nil.
//
// If this node is not a replica of a key, that operation and all later ones fail with peer.ErrStale. Those
// whose values exceed the call's Room fail with peer.ErrLater.
func (c *Coordinator) All(ctx context.Context, s *topology.State, call *peer.Call) {
	if q := c.queueFor(s, call.Ops); q != nil {
		q.do(ctx, call)
		return
	}
	c.runCall(ctx, call, nil)
}

// queueFor returns the queue in which a call waits for its group, or nil if it runs by itself. s may be nil.
func (c *Coordinator) queueFor(s *topology.State, ops []kv.Op) *groupQueue {
	if s == nil {
		return nil
	}
	hasOneReplica := s.Ring.Copies() <= 1
	waitsForNothing := hasOneReplica && !c.Stall.MayStall
	if waitsForNothing || !groupable(ops) {
		return nil
	}
	if hasOneReplica {
		if anyNeedsPaxos(ops) { // Without Paxos, such writes of one key cannot share an entry.
			return nil
		}
		return &c.aloneGroups
	}
	for i := range ops {
		if opkind.Of(&ops[i]) == opkind.Dependent && c.LargeValues.Expected(ops[i].Key) > 0 {
			return &c.largeGroups
		}
	}
	return &c.groups
}

// runCall admits a call or a group, and runs its operations, one run after the other. forwarded is the parts
// of a group that have come from other nodes.
func (c *Coordinator) runCall(ctx context.Context, call *peer.Call, forwarded []forwardedOps) {
	a, err := c.admit(ctx, call.Ring, call.Read)
	if errors.Is(err, member.ErrNotReady) { // The peer protocol lacks this error, and another replica may be ready.
		err = fmt.Errorf("%s: %w: %w", c.Self.Name, peer.ErrUnavailable, err)
	}
	if err != nil {
		kv.FailAll(call.Results, notSent(err))
		return
	}
	defer a.release()
	a.maxValueBytes = call.Room
	a.forwarded = forwarded

	returned := 0 // It counts the bytes that writes have returned. Reads limit their own.
	for next := 0; next < len(call.Ops); {
		p, length := c.nextRun(a.s, call.Ops[next:])
		ops := call.Ops[next : next+length]
		results := call.Results[next : next+length]
		if call.From != "" {
			a.forwarded = []forwardedOps{{from: call.From, ops: ops}}
		}
		length = c.runOnPath(ctx, a, p, ops, results, nil)
		results = results[:length]
		next += length

		if p != pathRead && p != pathReadMany {
			for i := range results {
				returned += len(results[i].Entry.Value)
			}
		}
		stop := cmp.Or(FirstStale(results), firstExpired(results))
		if stop == nil && a.maxValueBytes > 0 && returned >= a.maxValueBytes {
			stop = peer.ErrLater
		}
		if stop != nil {
			kv.FailAll(call.Results[next:], stop)
			return
		}
	}
}

// firstExpired returns attempt.ErrExpired if a write has failed with it. The operations after such a write must not
// run, because its client's node could then not send it again without changing their order.
func firstExpired(results []kv.Result) error {
	for i := range results {
		if errors.Is(results[i].Err, attempt.ErrExpired) {
			return attempt.ErrExpired
		}
	}
	return nil
}

// runOnPath runs the operations for which a path was chosen. It returns how many of them it has run, which
// is all of them unless their values exceed batchValueBytes. dst is as in One.
func (c *Coordinator) runOnPath(ctx context.Context, a *admittedCall, p path, ops []kv.Op, results []kv.Result, dst []byte) int {
	switch p {
	case pathRefuse:
		kv.FailAll(results, replica.Stale(c.Self.Name, a.s))
	case pathUnsupported:
		for i := range ops {
			results[i] = kv.Result{Err: c.unsupported(&ops[i])}
		}
	case pathRead:
		results[0] = c.get(ctx, a.s, &ops[0], dst)
	case pathReadMany:
		c.getAll(ctx, a.s, ops, results, a.maxValueBytes)
	case pathAlone:
		return c.writeAlone(ctx, a.s, ops, results)
	case pathQuorum:
		c.writeAll(ctx, a, ops, results)
	case pathPaxos:
		return c.propose(ctx, a, ops, results)
	case pathCreate:
		c.createAll(ctx, a, ops, results)
	}
	return len(ops)
}

// unsupported returns the error of an operation on pathUnsupported.
func (c *Coordinator) unsupported(op *kv.Op) error {
	if op.Verb == kv.Update {
		return c.Self.Unsupported(fmt.Sprintf("the function %q", op.Change.Func))
	}
	return c.Self.Unsupported(fmt.Sprintf("operation %d", op.Verb))
}

// admittedCall holds the ring state of a call. The node acknowledges no newer ring until it is released.
type admittedCall struct {
	s             *topology.State
	maxValueBytes int            // It is the call's Room, which limits the values in its results. 0 means no limit.
	forwarded     []forwardedOps // These are the operations whose tickets other nodes may extend.
	isDirect      bool           // See direct_claims.go.
}

// admit waits until this node knows the sender's ring versions, and returns an admittedCall that the caller
// must release. The error is member.ErrNotReady or peer.ErrUnavailable.
func (c *Coordinator) admit(ctx context.Context, newestRing, readRing uint64) (*admittedCall, error) {
	if err := c.Replica.AwaitRing(ctx, newestRing, readRing); err != nil {
		_, notReady := c.Self.State()
		return nil, cmp.Or(notReady, err)
	}
	return &admittedCall{s: c.Self.Keeper.Acquire()}, nil
}

func (a *admittedCall) release() { a.s.Release() }

// majorityPlan returns the replicas of a key at the default consistency, which every ring can provide.
func (c *Coordinator) majorityPlan(s *topology.State, key []byte) topology.ReplicaPlan {
	plan, _ := topology.ReplicasOf(s, s.Ring.Partition(key), 0, c.Self.ID)
	return plan
}

// maxParallel limits the goroutines of one inParallel.
const maxParallel = 64

// inParallel calls task for 0 to n-1 in order, runs the functions that it returns concurrently, and waits
// for them. task returns nil if there is nothing to run.
func inParallel(n int, task func(i int) func()) {
	var running sync.WaitGroup
	slots := make(chan struct{}, maxParallel)
	for i := range n {
		run := task(i)
		if run == nil {
			continue
		}
		slots <- struct{}{}
		running.Go(func() {
			defer func() { <-slots }()
			run()
		})
	}
	running.Wait()
}
