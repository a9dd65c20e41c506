package node

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/claim"
	"github.com/thunderdb/thunderdb/internal/feature"
	"github.com/thunderdb/thunderdb/internal/namespace"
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
	if takesSpace(op) {
		n.retention.Throttle(ctx)
	}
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
	c := newCallOfOne(s, op)
	defer c.free()
	if n.layer != nil && n.layer.Expects(op) {
		c.Results[0].Err = claim.ErrClaimed
	} else {
		s = n.doOne(ctx, s, c, dst)
	}
	if n.layer != nil {
		n.layer.Complete(ctx, c.Ops, c.Results, onlyFirst)
	}
	return Reply{Result: c.Results[0], Owner: owner(s, op.Key)}
}

var onlyFirst = []int{0}

// doOne is a dispatch whose first try allocates nothing. It returns the ring state that it used last.
func (n *Node) doOne(ctx context.Context, s *topology.State, c *callOfOne, dst []byte) *topology.State {
	op := &c.Ops[0]
	var t tickets
	t.issue(n, s, c.Ops, onlyFirst)
	members := s.Read.Members()
	at := n.coordinatorOf(s, s.Ring.Partition(op.Key), op.Verb == kv.Get, func(at int) rank { return n.rankOf(&members[at]) })
	if members[at].Storage == n.id {
		n.coordinateHere(ctx, s, &c.Call, dst)
	} else {
		n.forward(ctx, s, &members[at], &c.Call)
	}
	if !final(c.Results[0].Err) {
		d, parts := dispatch{n: n, s: s, ops: c.Ops, results: c.Results, tickets: t}, make([][]int, len(members))
		parts[at] = []int{0}
		d.run(ctx, d.review(ctx, parts))
		s = d.s
	}
	return s
}

// checkLevel returns feature.ErrDisabled if some member cannot run an operation yet.
func (n *Node) checkLevel(op *kv.Op) error {
	if !n.levels.Enabled(feature.Namespaces) && namespace.Of(op.Key) != 0 {
		return n.levels.Check(feature.Namespaces, "a database other than 0")
	}
	if seesTombstones(op) {
		return n.levels.Check(feature.TombstoneConditions, "a condition on a deleted key")
	}
	return nil
}

// owner returns the name of the first replica of a key.
func owner(s *topology.State, key []byte) string {
	return s.Read.Members()[s.Read.Owner(key)].Name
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
	now := time.Now()
	if client, err := n.peers.To(m); err == nil && client.Silent(now) < replica.Silence && !client.Suspect(now) && !client.Ahead() {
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

// forward has another node coordinate the operations of a call.
func (n *Node) forward(ctx context.Context, s *topology.State, m *ring.Member, call *peer.Call) {
	send := n.sender(s, m)
	call.Lane = peer.Reads
	for i := range call.Ops {
		op := &call.Ops[i]
		if op.Verb != kv.Get {
			call.Lane = peer.Writes
		}
		if op.Verb.IsWrite() && op.Tag == nil { // its outcome could not be resolved
			send = (*peer.Client).Do
		}
	}
	if err := n.callBy(ctx, send, m, call); err != nil {
		for i := range call.Results {
			call.Results[i] = kv.Result{Err: fmt.Errorf("forward %s to %s: %w", call.Ops[i].Verb, m.Name, err)}
		}
	}
}

// DoAll runs operations and returns their replies in the same order. Those on
// one key run in their order; otherwise none waits for another, and one that
// fails leaves the others alone. Each coordinator is sent its operations together.
func (n *Node) DoAll(ctx context.Context, ops []kv.Op) []Reply {
	defer n.work.done(len(ops), time.Now())
	results := make([]kv.Result, len(ops))
	if slices.ContainsFunc(ops, func(op kv.Op) bool { return op.Verb.IsWrite() }) {
		ops = slices.Clone(ops) // for the tickets
	}
	s, err := n.doAll(ctx, ops, results, tickets{}, n.layer)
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
func (n *Node) doAll(ctx context.Context, ops []kv.Op, results []kv.Result, t tickets, layer TransactionLayer) (*topology.State, error) {
	for i := range ops {
		if takesSpace(&ops[i]) {
			n.retention.Throttle(ctx)
			break
		}
	}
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
	for _, wave := range waves(ops, todo) {
		d := dispatch{n: n, s: s, ops: ops, results: results, tickets: t}
		d.runWave(ctx, wave, layer)
		s = d.s
	}
	return s, nil
}
