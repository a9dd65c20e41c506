package coordinator

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/evict"
	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/replica"
	"github.com/thunderdb/thunderdb/node/internal/space"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/node/topology"
)

// maxIndividualReads limits the keys that are read individually for a call with limited memory, because
// the sizes of their values are unknown.
const maxIndividualReads = 16

// getAll reads many keys, in any order, with one call to each replica. It reads a key individually if its answers differ or
// are too few. The reads whose values exceed maxValueBytes fail with peer.ErrLater, unless that is 0.
func (c *Coordinator) getAll(ctx context.Context, s *topology.State, ops []kv.Op, results []kv.Result, maxValueBytes int) {
	if allAlone(s, ops) {
		c.Replica.Read(ctx, ops, results, maxValueBytes)
		for i := range results {
			c.Eviction.Touch(ops[i].Key)
			e, receipt, err := foundAlone(s, results[i].Entry, results[i].Err)
			results[i] = c.readResult(&ops[i], e, receipt, err)
		}
		return
	}
	b := c.newBatchRead(s, ops)
	b.askReplicas(ctx, maxValueBytes)
	now := c.Clock.Now()
	individual := 0
	inParallel(len(ops), func(i int) func() {
		e, receipt, agreed := b.agreedEntry(i, now)
		switch {
		case b.postponed[i]:
		case agreed:
			results[i] = c.readResult(&ops[i], e, receipt, nil)
			return nil
		case maxValueBytes == 0 || individual < maxIndividualReads:
			individual++
			return func() { results[i] = c.get(ctx, s, &ops[i], nil) }
		}
		results[i] = kv.Result{Err: peer.ErrLater}
		return nil
	})
}

// readNewestOfAll returns each key's newest entry on a read quorum, without its value and without read
// repair. It usually calls each replica once. creates are the writes for which the keys are read.
func (c *Coordinator) readNewestOfAll(ctx context.Context, s *topology.State, creates []kv.Op) []kv.Result {
	reads := make([]kv.Op, len(creates))
	for i := range creates {
		reads[i] = opkind.NewRead(creates[i].Key, false)
	}
	b := c.newBatchRead(s, reads)
	b.askReplicas(ctx, 0)
	results := make([]kv.Result, len(reads))
	inParallel(len(reads), func(i int) func() {
		if b.hasQuorum(i) {
			results[i] = c.newestOf(b.answers[i])
			return nil
		}
		return func() { results[i], _ = c.readNewest(ctx, s, &reads[i]) }
	})
	return results
}

// batchRead is a read of many keys. Its slices and its map are indexed by operation.
type batchRead struct {
	c          *Coordinator
	s          *topology.State
	ops        []kv.Op
	plans      []topology.ReplicaPlan // A plan has no members if its key must be read individually.
	answers    [][]quorum.Answer
	postponed  map[int]bool // These operations' values did not fit into a replica's reply.
	direct     bool         // See direct.go.
	metOverdue bool         // A call has failed, and its replica is overdue.
}

func (c *Coordinator) newBatchRead(s *topology.State, ops []kv.Op) *batchRead {
	return &batchRead{
		c:         c,
		s:         s,
		ops:       ops,
		plans:     make([]topology.ReplicaPlan, len(ops)),
		answers:   make([][]quorum.Answer, len(ops)),
		postponed: map[int]bool{},
	}
}

// hasQuorum reports whether enough replicas have answered an operation.
func (b *batchRead) hasQuorum(i int) bool {
	return b.plans[i].Members != nil && len(b.answers[i]) >= b.plans[i].Read.Need
}

// askReplicas gets the answers that arrive in time, and discards the obsolete entries among them.
func (b *batchRead) askReplicas(ctx context.Context, maxValueBytes int) {
	b.collectAnswers(ctx, maxValueBytes)
	for i := range b.ops {
		b.c.discardObsolete(b.ops[i].Key, b.answers[i])
	}
}

// collectAnswers calls the replicas concurrently, and records their answers. It gives up on those that are overdue.
func (b *batchRead) collectAnswers(ctx context.Context, maxValueBytes int) {
	ctx = timelimit.WithPatience(ctx, readPatience)
	calls := b.callsByReplica()
	var asking sync.WaitGroup
	ask := func(mc *MemberCall) {
		transport := b.c.Transport
		if err := transport.callWith(ctx, transport.sender(b.s, mc.member), mc.member, &mc.Call); err != nil {
			mc.indexes = nil // This marks the call as failed.
		}
	}
	var inline *MemberCall
	for _, mc := range calls {
		mc.Call.Lane = peer.ReplicaReads
		mc.Call.Ring = b.s.Version()
		mc.Call.Read = b.s.Read.Version()
		mc.Call.Room = maxValueBytes
		switch {
		case mc.member.Storage == b.c.Self.ID && b.readCached(mc):
		case inline == nil:
			inline = mc
		default:
			asking.Go(func() { ask(mc) })
		}
	}
	if inline != nil {
		ask(inline)
	}
	asking.Wait()

	for _, mc := range calls {
		if mc.indexes == nil { // A failed call is not freed, because a stalled store may still use it.
			b.metOverdue = b.metOverdue || b.c.Transport.isOverdue(mc.member)
			continue
		}
		b.record(mc)
		mc.Free()
	}
}

// readCached answers the call of this node's replica if that needs no waiting, and reports whether it has.
func (b *batchRead) readCached(own *MemberCall) bool {
	// ServeCached reports no GC threshold, which a direct read needs.
	if !b.direct && !b.s.Backfilling() && b.c.Replica.ServeCached(&own.Call) {
		return true
	}
	clear(own.Call.Results)
	return false
}

// record adds the results of one replica's call to the answers.
func (b *batchRead) record(mc *MemberCall) {
	for i, index := range mc.indexes {
		r := &mc.Call.Results[i]
		switch {
		case errors.Is(r.Err, peer.ErrLater):
			b.postponed[index] = true
		case answered(r.Err):
			answer := replica.AnswerOf(mc.replicas[i], r, opkind.WantsValue(&mc.Call.Ops[i]))
			b.answers[index] = append(b.answers[index], answer)
		}
	}
}

// callsByReplica assigns each key to a read quorum, of which the first replica is asked for the value.
func (b *batchRead) callsByReplica() (calls []*MemberCall) {
	now := time.Now()
	for i := range b.ops {
		op := &b.ops[i]
		plan, err := topology.ReplicasOf(b.s, b.s.Ring.Partition(op.Key), op.Need, b.c.Self.ID)
		order, _ := b.c.Transport.readOrder(&plan, now, calls)
		if err != nil || len(order) < plan.Read.Need {
			continue
		}
		chosen := order[:plan.Read.Need]
		if b.direct && b.c.anyImpaired(&plan, chosen) {
			continue
		}
		condition := replicaCondition(op)
		if b.direct && opkind.AsksPurgeTime(op) {
			condition = askingThreshold
		}
		b.plans[i] = plan
		b.answers[i] = make([]quorum.Answer, 0, plan.Read.Need)
		key := bytes.Clone(op.Key) // A late call may outlive the caller's bytes.
		for rank, at := range chosen {
			read := opkind.NewRead(key, opkind.WantsValue(op) && rank == 0)
			read.Version = b.c.Replica.Floor(key)
			read.If = condition
			callOf(&calls, plan.Members[at]).add(i, at, &read)
		}
	}
	return calls
}

// agreedEntry returns an operation's entry if the answers determine it and no repair is needed.
func (b *batchRead) agreedEntry(i int, now int64) (_ kv.Entry, _ kv.Receipt, agreed bool) {
	if !b.hasQuorum(i) {
		return kv.Entry{}, kv.Receipt{}, false
	}
	op := &b.ops[i]
	plan := &b.plans[i]
	answers := b.answers[i]
	receipt := kv.Receipt{N: plan.N, Need: plan.Read.Need, Answered: len(answers), Ring: b.s.Version()}
	if slices.ContainsFunc(answers, space.IsEvictionFloor) {
		isGone := b.c.Eviction.Verdict(op.Key, plan, answers) == evict.Gone
		return kv.Entry{}, receipt, isGone
	}
	b.c.Eviction.ShareAccess(op.Key, plan, answers)
	newest, holders := quorum.Newest(answers, now)
	if newest < 0 {
		return kv.Entry{}, receipt, true
	}
	if needsRepair(plan, holders) {
		return kv.Entry{}, receipt, false
	}
	e := answers[newest].Entry
	e.Key = op.Key
	if e.Deleted || !opkind.WantsValue(op) {
		return e, receipt, true
	}
	for _, answer := range answers {
		if answer.Full && answer.Entry.Version == e.Version && !answer.Entry.Deleted {
			e.Value = answer.Entry.Value
			return e, receipt, true
		}
	}
	return kv.Entry{}, receipt, false
}
