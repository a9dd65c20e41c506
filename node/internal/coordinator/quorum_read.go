package coordinator

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/thunderdb/thunderdb/internal/vocab/opkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/member"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/node/replica"
	"github.com/thunderdb/thunderdb/node/topology"
)

// hedgeAfter is how long a read waits before it asks one more replica.
const hedgeAfter = 30 * time.Millisecond

// collect reads a key from a quorum: op itself from one replica, and the version from the others. It asks
// one more replica after each failure or delay. A local value is appended to dst[:0]. The error is
// peer.ErrStale, or peer.ErrUnavailable or ctx's together with the answers so far.
func (n *Coordinator) collect(ctx context.Context, s *topology.State, to *topology.ReplicaPlan, op *kv.Op, dst []byte) ([]quorum.Answer, error) {
	need := to.Read.Need
	p := poll{n: n, s: s, to: to, key: bytes.Clone(op.Key), withValue: opkind.WantsValue(op), marker: validation(op), wanted: need, answers: make([]quorum.Answer, 0, need)}
	p.since = time.Now()
	p.order, p.faults = n.Transport.inOrder(to, p.since)
	for p.refusal == nil && len(p.answers) < need {
		switch {
		case p.asked < min(p.wanted, len(p.order)):
			p.askNext(ctx, dst)
		case len(p.replies) > 0: // which needs no timer
			p.receive(<-p.replies)
		case ctx.Err() != nil:
			return p.answers, fmt.Errorf("%d of %d replicas answered for %q, %d are needed: %w", len(p.answers), to.N, op.Key, need, ctx.Err())
		case p.awaited == 0:
			return p.answers, &quorumError{key: p.key, faults: p.faults, receipt: kv.Receipt{N: to.N, Need: need, Answered: len(p.answers)}}
		default:
			p.wait(ctx)
		}
	}
	if p.refusal != nil {
		return nil, p.refusal
	}
	n.outrank(p.key, p.answers)
	return p.answers, nil
}

// validating marks the reads that a replica must pause during a flush. Replicas do not evaluate it.
var validating = &kv.Condition{}

// validation returns the condition for the replicas' part of a read.
func validation(op *kv.Op) *kv.Condition {
	if opkind.Validates(op) && op.If.Tombstones {
		return validating
	}
	return nil
}

// poll is the state of a collect.
type poll struct {
	n         *Coordinator
	s         *topology.State
	to        *topology.ReplicaPlan
	key       []byte // a copy, for those whose answer nobody may wait for
	withValue bool   // the first replica is asked for the value

	marker *kv.Condition // see validation

	order         []int // see inOrder
	asked, wanted int   // how many of order were asked, and are to be
	awaited       int   // of replies
	replies       chan question
	since         time.Time // of the beginning, or of the last hedge

	answers []quorum.Answer
	faults  []error
	refusal error // peer.ErrStale
}

// question is what one replica is asked, and then what it has answered.
type question struct {
	*CallOfOne
	at int // the replica's place in the plan's Members
}

// askNext asks one more replica. It usually starts no goroutine: a memory store answers at once, and it
// waits for the last required replica itself, until it is time to hedge.
func (p *poll) askNext(ctx context.Context, dst []byte) {
	n := p.n
	op := opkind.NewRead(p.key, p.withValue && p.asked == 0)
	op.Version, op.If = n.Replica.Floor(p.key), p.marker
	q := question{NewCallOfOne(p.s, &op), p.order[p.asked]}
	q.Lane = peer.ReplicaReads
	p.asked++
	switch m := p.to.Members[q.at]; {
	case q.at == p.to.Self:
		p.askSelf(ctx, q, dst)
	case p.asked != p.to.Read.Need || p.asked != p.wanted:
		p.inBackground(q, func() { q.fail(n.Transport.Call(ctx, m, &q.Call)) })
	default:
		var rest func() error
		client, err := n.Self.Peers.To(m)
		if err == nil {
			rest, err = client.DoWithin(ctx, &q.Call, hedgeAfter)
		}
		if rest != nil {
			p.hedge()
			p.inBackground(q, func() { q.fail(rest()) })
			return
		}
		q.fail(err)
		p.count(q)
	}
}

// askSelf reads this node's replica, on another goroutine if that could wait for the store.
func (p *poll) askSelf(ctx context.Context, q question, dst []byte) {
	n := p.n
	q.Results[0].Entry.Value = dst
	if !n.Stall.MayStall {
		n.Replica.Serve(ctx, &q.Call)
	} else if !n.Replica.ServeCached(&q.Call) {
		q.Results[0] = kv.Result{} // dst may be reused before the store answers
		p.inBackground(q, func() { n.Replica.Serve(ctx, &q.Call) })
		return
	}
	p.count(q)
}

// fail makes an error the answer, unless it is nil.
func (q question) fail(err error) {
	if err != nil {
		kv.FailAll(q.Results, err)
	}
}

// inBackground has a question answered on a goroutine of its own.
func (p *poll) inBackground(q question, answer func()) {
	if p.replies == nil {
		p.replies = make(chan question, len(p.order))
	}
	p.awaited++
	replies := p.replies
	p.n.Self.Background.Go(func() {
		answer()
		replies <- q
	})
}

// wait waits for a reply, for the time to hedge, or for the end of ctx.
func (p *poll) wait(ctx context.Context) {
	select {
	case q := <-p.replies:
		p.receive(q)
	case <-time.After(hedgeAfter - time.Since(p.since)):
		p.hedge()
	case <-ctx.Done():
	}
}

// hedge has one more replica asked.
func (p *poll) hedge() { p.wanted, p.since = p.wanted+1, time.Now() }

// receive takes in a reply from the background.
func (p *poll) receive(q question) {
	p.awaited--
	p.count(q)
}

// count takes in an answer.
func (p *poll) count(q question) {
	defer q.Free()
	switch r := &q.Results[0]; {
	case r.Err == nil, errors.Is(r.Err, kv.ErrNotFound):
		p.answers = append(p.answers, replica.AnswerOf(q.at, r, opkind.WantsValue(&q.Ops[0])))
	case errors.Is(r.Err, peer.ErrStale):
		p.refusal = &member.Refused{By: p.to.Members[q.at].Name, Err: r.Err}
	default:
		p.faults = append(p.faults, r.Err)
		p.wanted++
	}
}

// outrank makes the answers that a mark proves obsolete say that the key is missing. That needs no
// write-back: no majority can hold an older value.
func (n *Coordinator) outrank(key []byte, answers []quorum.Answer) {
	for i := range answers {
		by := &answers[i]
		if by.Mark == 0 || !replica.Missing(&by.Entry) {
			continue
		}
		n.Replica.NoteMark(key, by.Mark)
		for j := range answers {
			if replica.Obsolete(&answers[j], by, n.Clock.Passed()) {
				answers[j].Entry = by.Entry
				answers[j].Mark = 0
			}
		}
	}
}
