package coordinator

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/stack"
	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/member"
	"github.com/thunderdb/thunderdb/node/internal/replica"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

// hedgeAfter is how long a read waits before it asks one more replica.
const hedgeAfter = 30 * time.Millisecond

// readQuorum reads a key from a quorum: op itself from one replica, and the version from the others. It asks
// one more replica after each failure or delay. A local value is appended to dst[:0]. The error is
// peer.ErrStale, or else peer.ErrUnavailable or ctx's together with the answers so far.
func (c *Coordinator) readQuorum(
	ctx context.Context, s *topology.State, plan *topology.ReplicaPlan, op *kv.Op, dst []byte,
) ([]quorum.Answer, error) {
	need := plan.Read.Need
	q := quorumRead{
		c:         c,
		s:         s,
		plan:      plan,
		key:       bytes.Clone(op.Key),
		withValue: opkind.WantsValue(op),
		condition: replicaCondition(op),
		wanted:    need,
		lastHedge: time.Now(),
		answers:   make([]quorum.Answer, 0, need),
	}
	q.order, q.faults = c.Transport.readOrder(plan, q.lastHedge, nil)
	for q.staleErr == nil && len(q.answers) < need {
		switch {
		case q.asked < min(q.wanted, len(q.order)):
			q.askNext(ctx, dst)
		case len(q.replies) > 0: // This avoids the timer of wait.
			q.receive(<-q.replies)
		case ctx.Err() != nil:
			return q.answers, fmt.Errorf("%d of %d replicas answered for %q, %d are needed: %w", len(q.answers), plan.N, op.Key, need, ctx.Err())
		case q.inFlight == 0:
			receipt := kv.Receipt{N: plan.N, Need: need, Answered: len(q.answers)}
			return q.answers, &quorumError{receipt: receipt, key: q.key, faults: q.faults}
		default:
			q.wait(ctx)
		}
	}
	if q.staleErr != nil {
		return nil, q.staleErr
	}
	c.discardObsolete(q.key, q.answers)
	return q.answers, nil
}

// validating marks the reads that a replica must pause during a flush. Replicas do not evaluate it.
var validating = &kv.Condition{}

// replicaCondition returns the condition for the replicas' part of a read.
func replicaCondition(op *kv.Op) *kv.Condition {
	if opkind.Validates(op) && op.If.Tombstones {
		return validating
	}
	return nil
}

// quorumRead is the state of one readQuorum. Only the reader's goroutine uses it.
type quorumRead struct {
	c    *Coordinator
	s    *topology.State
	plan *topology.ReplicaPlan

	key       []byte        // It is a copy, because a slow call outlives the read.
	withValue bool          // The first replica is asked for the value.
	condition *kv.Condition // See replicaCondition.

	order     []int // See Transport.readOrder.
	asked     int   // It counts the replicas of order that have been asked.
	wanted    int   // It counts those that are to be asked. Each failure or hedge adds one.
	inFlight  int   // It counts the calls whose reply is yet to be received.
	replies   chan replicaRead
	lastHedge time.Time // It is the start of the read until the first hedge.

	answers  []quorum.Answer
	faults   []error
	staleErr error // It is peer.ErrStale if a replica knows a newer ring.
}

// replicaRead is the call to one replica.
type replicaRead struct {
	*CallOfOne
	replica int // It is an index into the plan's Members.
}

// failIf makes err the replica's answer, unless it is nil.
func (r replicaRead) failIf(err error) {
	if err != nil {
		kv.FailAll(r.Results, err)
	}
}

// askNext asks one more replica. That usually needs no goroutine: a memory store answers at once, and the
// reader itself waits for the last replica of the quorum.
func (q *quorumRead) askNext(ctx context.Context, dst []byte) {
	c := q.c
	op := opkind.NewRead(q.key, q.withValue && q.asked == 0)
	op.Version = c.Replica.Floor(q.key)
	op.If = q.condition
	read := replicaRead{NewCallOfOne(q.s, &op), q.order[q.asked]}
	read.Lane = peer.ReplicaReads
	q.asked++

	m := q.plan.Members[read.replica]
	completesQuorum := q.asked == q.plan.Read.Need && q.asked == q.wanted
	switch {
	case read.replica == q.plan.Self:
		q.askSelf(ctx, read, dst)
	case completesQuorum:
		q.askAndWait(ctx, read, m)
	default:
		q.inBackground(read, func() { read.failIf(c.Transport.Call(ctx, m, &read.Call)) })
	}
}

// askSelf reads this node's replica, on another goroutine if that could wait for the store.
func (q *quorumRead) askSelf(ctx context.Context, read replicaRead, dst []byte) {
	c := q.c
	read.Results[0].Entry.Value = dst
	if !c.Stall.MayStall {
		c.Replica.Serve(ctx, &read.Call)
		q.count(read)
		return
	}
	wasCached := c.Replica.ServeCached(&read.Call)
	if wasCached {
		q.count(read)
		return
	}
	read.Results[0] = kv.Result{} // The caller may reuse dst before the store answers.
	q.inBackground(read, func() {
		stack.GrowForStore()
		c.Replica.Serve(ctx, &read.Call)
	})
}

// askAndWait calls another node on the reader's goroutine. When it is time to hedge, it moves the call to
// the background.
func (q *quorumRead) askAndWait(ctx context.Context, read replicaRead, m *ring.Member) {
	var finish func() error
	client, err := q.c.Self.Peers.To(m)
	if err == nil {
		finish, err = client.DoWithin(ctx, &read.Call, hedgeAfter)
	}
	if finish != nil {
		q.hedge()
		q.inBackground(read, func() { read.failIf(finish()) })
		return
	}
	read.failIf(err)
	q.count(read)
}

// inBackground runs a replica's call on a new goroutine, which then sends it to replies.
func (q *quorumRead) inBackground(read replicaRead, run func()) {
	if q.replies == nil {
		q.replies = make(chan replicaRead, len(q.order))
	}
	q.inFlight++
	replies := q.replies
	q.c.Self.Background.Go(func() {
		run()
		replies <- read
	})
}

// wait waits for a reply, for the time to hedge, or until ctx is done.
func (q *quorumRead) wait(ctx context.Context) {
	select {
	case read := <-q.replies:
		q.receive(read)
	case <-time.After(hedgeAfter - time.Since(q.lastHedge)):
		q.hedge()
	case <-ctx.Done():
	}
}

// hedge makes the read ask one more replica.
func (q *quorumRead) hedge() {
	q.wanted++
	q.lastHedge = time.Now()
}

// receive counts a reply from the background.
func (q *quorumRead) receive(read replicaRead) {
	q.inFlight--
	q.count(read)
}

// count records a replica's answer, and frees its call.
func (q *quorumRead) count(read replicaRead) {
	defer read.Free()
	r := &read.Results[0]
	switch {
	case answered(r.Err):
		q.answers = append(q.answers, replica.AnswerOf(read.replica, r, opkind.WantsValue(&read.Ops[0])))
	case errors.Is(r.Err, peer.ErrStale):
		q.staleErr = &member.Refused{By: q.plan.Members[read.replica].Name, Err: r.Err}
	default:
		q.faults = append(q.faults, r.Err)
		q.wanted++
	}
}

// discardObsolete changes the answers that another replica's mark proves obsolete to say that the key is
// missing; see [replica.Obsolete]. That needs no repair, because no majority can hold an older value.
func (c *Coordinator) discardObsolete(key []byte, answers []quorum.Answer) {
	for i := range answers {
		proof := &answers[i]
		if proof.Mark == 0 || !replica.Missing(&proof.Entry) {
			continue
		}
		c.Replica.NoteMark(key, proof.Mark)
		for j := range answers {
			if replica.Obsolete(&answers[j], proof, c.Clock.Passed()) {
				answers[j].Entry = proof.Entry
				answers[j].Mark = 0
			}
		}
	}
}
