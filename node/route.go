package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/feature"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/replica"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

// Do runs one operation: this node coordinates it, or a node that holds its key
// does. A value read here is appended to dst[:0]. Reply.Err is nil or one of the
// errors of [kv.Result], ErrNotReady, peer.ErrLate, ErrBadNeed, or ctx's. Nothing refers to
// op, its bytes or dst once Do has returned.
func (n *Node) Do(ctx context.Context, op *kv.Op, dst []byte) Reply {
	defer n.work.done(1, time.Now())
	if op.Verb.IsWrite() && kv.Late(ctx) {
		return Reply{Result: kv.Result{Err: peer.Late(n.cfg.Name)}}
	}
	s, err := n.state()
	if err == nil {
		err = n.checkLevel(op)
	}
	if err != nil {
		return Reply{Result: kv.Result{Err: err}}
	}
	var result kv.Result
	err = n.retry(ctx, nil, func() error {
		s = n.keeper.State()
		result = n.route(ctx, s, op, dst)
		return result.Err
	})
	result.Err = err
	return Reply{Result: result, Owner: owner(s, op.Key)}
}

// checkLevel returns feature.ErrDisabled if some member cannot run an operation yet.
func (n *Node) checkLevel(op *kv.Op) error {
	if seesTombstones(op) {
		return n.levels.Check(feature.TombstoneConditions, "a condition on a deleted key")
	}
	return nil
}

// owner returns the name of the first replica of a key.
func owner(s *topology.State, key []byte) string {
	return s.Read.Members()[s.Read.Owner(key)].Name
}

// route has a replica of an operation's key coordinate it, and the next one where that
// cannot.
func (n *Node) route(ctx context.Context, s *topology.State, op *kv.Op, dst []byte) kv.Result {
	p, members := s.Ring.Partition(op.Key), s.Read.Members()
	var asked []int
	var faults []error
	var own kv.Result // of this node
	rank := func(at int) rank {
		if slices.Contains(asked, at) {
			return tried
		}
		return n.rankOf(&members[at])
	}
	for at := n.coordinatorOf(s, p, !op.Verb.IsWrite(), rank); at >= 0; at = n.coordinatorOf(s, p, false, rank) {
		var result kv.Result
		if members[at].Storage == n.id {
			result = n.coordinateHere(ctx, s, op, dst)
			own = result
		} else {
			result = n.forward(ctx, s, &members[at], op)
		}
		if !elsewhere(op, result.Err) || ctx.Err() != nil {
			return result
		}
		asked, faults = append(asked, at), append(faults, result.Err)
	}
	if own.Err != nil {
		return own // it says whom this node did not reach
	}
	return kv.Result{Err: fmt.Errorf("no replica of %q can be reached: %w", op.Key, errors.Join(append(faults, peer.ErrUnavailable)...))}
}

// elsewhere reports whether an operation that has failed so at one coordinator may be tried
// at another: it is certain that nothing of it was sent, or it changes nothing.
func elsewhere(op *kv.Op, err error) bool {
	return errors.Is(err, peer.ErrNotSent) || !op.Verb.IsWrite() && errors.Is(err, peer.ErrUnavailable)
}

// rank is how fit a replica is to coordinate an operation.
type rank int

const (
	fit   rank = iota
	unfit      // it is believed to be down, is silent, or has a clock that is too far ahead
	tried      // it could not do it
)

// coordinatorOf returns which replica of a partition is to coordinate an operation, as an
// index into the members of s.Read: this node, where it is one and here says that it may; or
// else the first that is fit, or is not. It returns -1 where all were tried.
func (n *Node) coordinatorOf(s *topology.State, p int, here bool, rankOf func(at int) rank) int {
	replicas, members := s.Read.Replicas(p), s.Read.Members()
	if here {
		for _, at := range replicas {
			if members[at].Storage == n.id && rankOf(at) != tried {
				return at
			}
		}
	}
	best, lowest := -1, tried
	for _, at := range replicas {
		if r := rankOf(at); r < lowest {
			best, lowest = at, r
		}
		if lowest == fit {
			break
		}
	}
	return best
}

// rankOf returns fit or unfit.
func (n *Node) rankOf(m *ring.Member) rank {
	if m.Storage == n.id {
		if n.keeper.State().Confirmed && n.barred() == nil {
			return fit
		}
		return unfit
	}
	if client, err := n.peers.To(m); err == nil && client.Silent(time.Now()) < replica.Silence && !client.Ahead() {
		return fit
	}
	return unfit
}

// barred returns why another node should coordinate writes instead of this one, nil where
// it may: its store hangs, or has no room to save what a stamp needs.
func (n *Node) barred() error { return cmp.Or(n.stall.Stalled(), n.clock.Full()) }

// callOfOne is a call of one operation, kept for reuse.
type callOfOne struct {
	peer.Call
	ops     [1]kv.Op
	results [1]kv.Result
}

var callsOfOne = sync.Pool{New: func() any { return new(callOfOne) }}

// newCallOfOne returns a call under a state. Its caller frees it, once nobody refers to it.
func newCallOfOne(s *topology.State, op *kv.Op) *callOfOne {
	c := callsOfOne.Get().(*callOfOne)
	c.ops[0] = *op
	c.Call = peer.Call{Ring: s.Version(), Read: s.Read.Version(), Ops: c.ops[:], Results: c.results[:]}
	return c
}

func (c *callOfOne) free() {
	*c = callOfOne{}
	callsOfOne.Put(c)
}

// forward has another node coordinate an operation.
func (n *Node) forward(ctx context.Context, s *topology.State, m *ring.Member, op *kv.Op) kv.Result {
	c := newCallOfOne(s, op)
	defer c.free()
	n.forwardAll(ctx, m, &c.Call)
	return c.Results[0]
}

// forwardAll has another node coordinate the operations of a call.
func (n *Node) forwardAll(ctx context.Context, m *ring.Member, call *peer.Call) {
	call.Lane = peer.Reads
	if writes(call.Ops) {
		call.Lane = peer.Writes
	}
	if err := n.call(ctx, m, call); err != nil {
		for i := range call.Results {
			call.Results[i] = kv.Result{Err: fmt.Errorf("%s of a key of %s: %w", call.Ops[i].Verb, m.Name, err)}
		}
	}
}

// writes reports whether any operation changes something.
func writes(ops []kv.Op) bool {
	return slices.ContainsFunc(ops, func(op kv.Op) bool { return op.Verb.IsWrite() })
}

// DoAll runs operations and returns their replies in the same order. Those on
// one key run in their order; otherwise none waits for another, and one that
// fails leaves the others alone. Each coordinator is asked once.
func (n *Node) DoAll(ctx context.Context, ops []kv.Op) []Reply {
	defer n.work.done(len(ops), time.Now())
	results := make([]kv.Result, len(ops))
	s, err := n.doAll(ctx, ops, results)
	replies := make([]Reply, len(ops))
	for i := range ops {
		if err != nil {
			replies[i].Err = err
			continue
		}
		replies[i] = Reply{Result: results[i], Owner: owner(s, ops[i].Key)}
	}
	return replies
}

// doAll fills results, and returns the ring state that was used last. It
// returns ErrNotReady, and touches nothing, where there is none to begin under, and
// peer.ErrLate where it is too late.
func (n *Node) doAll(ctx context.Context, ops []kv.Op, results []kv.Result) (*topology.State, error) {
	if kv.Late(ctx) {
		return nil, peer.Late(n.cfg.Name)
	}
	s, err := n.state()
	if err != nil {
		return nil, err
	}
	todo := make([]int, 0, len(ops))
	for i := range ops {
		if results[i].Err = n.checkLevel(&ops[i]); results[i].Err == nil {
			todo = append(todo, i)
		}
	}
	err = n.retry(ctx, nil, func() error {
		s = n.keeper.State()
		n.spread(ctx, s, ops, results, todo)
		todo = nil
		for i := range results {
			if errors.Is(results[i].Err, peer.ErrStale) {
				todo = append(todo, i)
			}
		}
		if todo = inTime(todo, ops, results); len(todo) > 0 {
			return results[todo[0]].Err
		}
		return nil
	})
	for _, i := range todo {
		results[i].Err = err
	}
	return s, nil
}

// inTime returns those of the operations to be tried again after which no later
// one on the same key was done. For the others it is too late, which their errors
// then say.
func inTime(again []int, ops []kv.Op, results []kv.Result) []int {
	if len(again) == 0 {
		return nil
	}
	done := map[string]int{} // by key, the last operation that has changed it
	for i := range ops {
		if results[i].Err == nil && ops[i].Verb.IsWrite() {
			done[string(ops[i].Key)] = i
		}
	}
	return slices.DeleteFunc(again, func(i int) bool {
		late := done[string(ops[i].Key)] > i
		if late {
			results[i].Err = unclear(results[i].Err)
		}
		return late
	})
}

// spread is route for those operations that which names. Each coordinator is sent all of its
// own at once.
func (n *Node) spread(ctx context.Context, s *topology.State, ops []kv.Op, results []kv.Result, which []int) {
	members := s.Read.Members()
	ranks := make([]rank, len(members))
	for at := range members {
		ranks[at] = n.rankOf(&members[at])
	}
	own := map[int]kv.Result{} // of this node, by operation, where others were asked after it
	// A read that comes with writes goes the way of the writes: it may be of the
	// same key.
	here := !writes(ops)
	for len(which) > 0 { // also where ctx has ended already, for each operation has to get a result
		parts := make([][]int, len(members)) // by coordinator
		for _, i := range which {
			at := n.coordinatorOf(s, s.Ring.Partition(ops[i].Key), here, func(at int) rank { return ranks[at] })
			if at < 0 {
				continue
			}
			if parts[at] == nil {
				parts[at] = make([]int, 0, 2*len(which)/len(members)+1)
			}
			parts[at] = append(parts[at], i)
		}
		n.coordinateParts(ctx, s, ops, results, parts)
		if ctx.Err() != nil {
			return
		}
		which = nil
		for at, part := range parts {
			for _, i := range part {
				if !elsewhere(&ops[i], results[i].Err) {
					continue
				}
				which, ranks[at] = append(which, i), tried
				if members[at].Storage == n.id {
					own[i] = results[i]
				}
			}
		}
		which = inTime(which, ops, results)
	}
	for i, result := range own {
		if elsewhere(&ops[i], results[i].Err) {
			results[i] = result // it says whom this node did not reach
		}
	}
}

// coordinateParts has all members of s.Read coordinate their parts at once. This node's own runs on
// the caller's goroutine: its calls are deep, and a new stack would have to grow for them.
func (n *Node) coordinateParts(ctx context.Context, s *topology.State, ops []kv.Op, results []kv.Result, parts [][]int) {
	members, inline := s.Read.Members(), -1
	var others sync.WaitGroup
	for at, part := range parts {
		switch {
		case len(part) == 0:
		case len(part) == len(ops), members[at].Storage == n.id:
			inline = at
		default:
			others.Go(func() { n.coordinatePart(ctx, s, &members[at], ops, results, part) })
		}
	}
	if inline >= 0 {
		n.coordinatePart(ctx, s, &members[inline], ops, results, parts[inline])
	}
	others.Wait()
}

// coordinatePart has a member coordinate those operations that which names.
func (n *Node) coordinatePart(ctx context.Context, s *topology.State, m *ring.Member, ops []kv.Op, results []kv.Result, which []int) {
	call := peer.Call{Ring: s.Version(), Read: s.Read.Version(), Ops: ops, Results: results}
	if len(which) < len(ops) {
		call.Ops, call.Results = make([]kv.Op, len(which)), make([]kv.Result, len(which))
		for i, at := range which {
			call.Ops[i] = ops[at]
		}
	}
	switch {
	case m.Storage != n.id:
		n.forwardAll(ctx, m, &call)
	case groupable(s, call.Ops...):
		n.groups.do(ctx, &call)
	default:
		n.coordinateAllHere(ctx, &call)
	}
	if len(which) < len(ops) {
		for i, at := range which {
			results[at] = call.Results[i]
		}
	}
}
