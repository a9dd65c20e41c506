package coordinator

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/evict"
	"github.com/thunderdb/thunderdb/internal/vocab/opkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/eviction"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/node/replica"
	"github.com/thunderdb/thunderdb/node/topology"
)

// fewValues limits the individual reads of a call with limited memory, because their sizes are unknown.
const fewValues = 16

// getAll is get for many keys, within a.room. It sends one call to each replica, and reads a key
// individually if its answers differ or are too few.
func (n *Coordinator) getAll(ctx context.Context, a *admission, ops []kv.Op, results []kv.Result) {
	if allAlone(a.s, ops) {
		n.Replica.Read(ctx, ops, results, a.room)
		for i := range results {
			n.Eviction.Touch(ops[i].Key)
			e, receipt, err := foundAlone(a.s, results[i].Entry, results[i].Err)
			results[i] = n.shown(&ops[i], e, receipt, err)
		}
		return
	}
	m := n.newMany(a.s, ops)
	m.ask(ctx, a.room)
	singly, now := 0, n.Clock.Now()
	inParallel(len(ops), func(i int) func() {
		e, receipt, ok := m.agreed(i, now)
		switch {
		case m.later[i]:
		case ok:
			results[i] = n.shown(&ops[i], e, receipt, nil)
			return nil
		case a.room == 0 || singly < fewValues:
			singly++
			return func() { results[i] = n.get(ctx, a.s, &ops[i], nil) }
		}
		results[i] = kv.Result{Err: peer.ErrLater}
		return nil
	})
}

// newestOfAll is newest of each key. Each replica is asked once, as a rule.
func (n *Coordinator) newestOfAll(ctx context.Context, s *topology.State, ops []kv.Op) []kv.Result {
	m, results := n.newMany(s, ops), make([]kv.Result, len(ops))
	m.ask(ctx, 0)
	inParallel(len(ops), func(i int) func() {
		if m.answered(i) {
			results[i] = n.newestOf(m.answers[i])
			return nil
		}
		return func() { results[i] = n.newest(ctx, s, s.Ring.Partition(ops[i].Key), &ops[i]) }
	})
	return results
}

// many is a read of many keys.
type many struct {
	n       *Coordinator
	s       *topology.State
	ops     []kv.Op
	to      []topology.ReplicaPlan // by operation; without members where it is read by itself
	answers [][]quorum.Answer
	later   map[int]bool // operations that there was no room for
}

func (n *Coordinator) newMany(s *topology.State, ops []kv.Op) *many {
	return &many{n: n, s: s, ops: ops, to: make([]topology.ReplicaPlan, len(ops)), answers: make([][]quorum.Answer, len(ops)), later: map[int]bool{}}
}

// answered reports whether enough replicas have answered for a key.
func (m *many) answered(i int) bool {
	return m.to[i].Members != nil && len(m.answers[i]) >= m.to[i].Read.Need
}

// manyPatience is how long those calls may take. Then the keys are read individually, around slow replicas.
const manyPatience = time.Second

// ask asks all replicas at once, and keeps what they have answered.
func (m *many) ask(ctx context.Context, room int) {
	ctx, cancel := context.WithTimeout(ctx, manyPatience)
	defer cancel()
	calls := m.callsByReplica()
	var asked sync.WaitGroup
	ask := func(c *MemberCall) {
		c.Call.Lane, c.Call.Ring, c.Call.Read = peer.ReplicaReads, m.s.Version(), m.s.Read.Version()
		c.Call.Room = room
		if m.n.Transport.callBy(ctx, m.n.Transport.sender(m.s, c.member), c.member, &c.Call) != nil {
			c.at = nil // nothing was answered
		}
	}
	var own *MemberCall
	for _, c := range calls {
		if c.member.Storage == m.n.Self.ID {
			own = c
		} else {
			asked.Go(func() { ask(c) })
		}
	}
	if own != nil {
		ask(own)
	}
	asked.Wait()
	for _, c := range calls {
		for i, at := range c.at {
			switch r := &c.Call.Results[i]; {
			case errors.Is(r.Err, peer.ErrLater):
				m.later[at] = true
			case r.Err == nil, errors.Is(r.Err, kv.ErrNotFound):
				m.answers[at] = append(m.answers[at], replica.AnswerOf(c.bit[i], r, opkind.WantsValue(&c.Call.Ops[i])))
			}
		}
		if c.at != nil {
			c.Free()
		}
	}
	for i := range m.ops {
		m.n.outrank(m.ops[i].Key, m.answers[i])
	}
}

// callsByReplica assigns each key to a read quorum, of which the first replica is asked for the value.
func (m *many) callsByReplica() (calls []*MemberCall) {
	now := time.Now()
	for i, op := range m.ops {
		to, err := topology.ReplicasOf(m.s, m.s.Ring.Partition(op.Key), op.Need, m.n.Self.ID)
		order, _ := m.n.Transport.inOrder(&to, now)
		if err != nil || len(order) < to.Read.Need {
			continue
		}
		m.to[i], m.answers[i] = to, make([]quorum.Answer, 0, to.Read.Need)
		key := bytes.Clone(op.Key) // a late call may outlive the caller's bytes
		for rank, at := range order[:to.Read.Need] {
			read := opkind.NewRead(key, opkind.WantsValue(&op) && rank == 0)
			read.Version, read.If = m.n.Replica.Floor(key), validation(&op)
			callOf(&calls, to.Members[at]).add(i, at, &read)
		}
	}
	return calls
}

// agreed returns a key's entry if the answers determine it and no repair is needed.
func (m *many) agreed(i int, now int64) (kv.Entry, kv.Receipt, bool) {
	to := &m.to[i]
	if !m.answered(i) {
		return kv.Entry{}, kv.Receipt{}, false
	}
	receipt := kv.Receipt{N: to.N, Need: to.Read.Need, Answered: len(m.answers[i]), Ring: m.s.Version()}
	if slices.ContainsFunc(m.answers[i], eviction.IsFloor) {
		return kv.Entry{}, receipt, m.n.Eviction.Verdict(m.ops[i].Key, to, m.answers[i]) == evict.Gone
	}
	m.n.Eviction.ShareAccess(m.ops[i].Key, to, m.answers[i])
	at, holders := quorum.Newest(m.answers[i], now)
	if at < 0 {
		return kv.Entry{}, receipt, true
	}
	if to.Certain() && !to.Write.Reached(holders) {
		return kv.Entry{}, receipt, false
	}
	e := m.answers[i][at].Entry
	e.Key = m.ops[i].Key
	if e.Deleted || !opkind.WantsValue(&m.ops[i]) {
		return e, receipt, true
	}
	for _, answer := range m.answers[i] {
		if answer.Full && answer.Entry.Version == e.Version && !answer.Entry.Deleted {
			e.Value = answer.Entry.Value
			return e, receipt, true
		}
	}
	return kv.Entry{}, receipt, false
}
