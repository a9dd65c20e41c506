package node

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/node/topology"
)

// hedgeAfter is how long a read waits for the replicas that it has asked before
// it asks one more.
const hedgeAfter = 30 * time.Millisecond

// collect asks replicas what they hold of a key until enough have answered: one for what op
// wants, and the others for the version. It asks one more for each that fails, and where all
// take their time. A value that is read here is appended to dst[:0]. The error is
// peer.ErrStale, or with the answers that there were peer.ErrUnavailable or ctx's.
func (n *Node) collect(ctx context.Context, s *topology.State, to *topology.ReplicaPlan, op *kv.Op, dst []byte) ([]quorum.Answer, error) {
	need := to.Read.Need
	p := poll{n: n, s: s, to: to, key: bytes.Clone(op.Key), blind: op.Blind, wanted: need, answers: make([]quorum.Answer, 0, need)}
	p.since = time.Now()
	p.order, p.faults = n.inOrder(to, p.since)
	for p.refusal == nil && len(p.answers) < need {
		switch {
		case p.asked < min(p.wanted, len(p.order)):
			p.askNext(ctx, dst)
		case len(p.replies) > 0: // which needs no timer
			p.receive(<-p.replies)
		case ctx.Err() != nil:
			return p.answers, fmt.Errorf("%d of %d replicas answered for %q, %d are needed: %w", len(p.answers), to.N, op.Key, need, ctx.Err())
		case p.awaited == 0:
			return p.answers, &tooFew{key: p.key, faults: p.faults, receipt: kv.Receipt{N: to.N, Need: need, Answered: len(p.answers)}}
		default:
			p.wait(ctx)
		}
	}
	if p.refusal != nil {
		return nil, p.refusal
	}
	return p.answers, nil
}

// poll is the state of a collect.
type poll struct {
	n     *Node
	s     *topology.State
	to    *topology.ReplicaPlan
	key   []byte // a copy, for those whose answer nobody may wait for
	blind bool   // nobody is asked for the value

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
	*callOfOne
	at int // the replica's place in the plan's Members
}

// askNext asks one more replica. As a rule that takes no goroutine: a store in memory answers at
// once, and the last replica that is needed is waited for here, until it is time to hedge. Other
// replies wait so long.
func (p *poll) askNext(ctx context.Context, dst []byte) {
	n := p.n
	q := question{newCallOfOne(p.s, &kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: p.key, Version: n.replica.Floor(p.key)}, Blind: p.blind || p.asked > 0}), p.order[p.asked]}
	q.Lane = peer.ReplicaReads
	p.asked++
	switch m := p.to.Members[q.at]; {
	case q.at == p.to.Self:
		p.askSelf(ctx, q, dst)
	case p.asked != p.to.Read.Need || p.asked != p.wanted:
		p.inBackground(q, func() { q.fail(n.call(ctx, m, &q.Call)) })
	default:
		var rest func() error
		client, err := n.peers.To(m)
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
	if !n.stall.MayStall {
		n.replica.Serve(ctx, &q.Call)
	} else if !n.replica.ServeCached(&q.Call) {
		q.Results[0] = kv.Result{} // dst may be reused before the store answers
		p.inBackground(q, func() { n.replica.Serve(ctx, &q.Call) })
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
	p.n.background.Go(func() {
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
	defer q.free()
	switch r := &q.Results[0]; {
	case r.Err == nil, errors.Is(r.Err, kv.ErrNotFound):
		p.answers = append(p.answers, quorum.Answer{Replica: q.at, Entry: r.Entry, Full: !q.Ops[0].Blind})
	case errors.Is(r.Err, peer.ErrStale):
		p.refusal = &refused{by: p.to.Members[q.at].Name, err: r.Err}
	default:
		p.faults = append(p.faults, r.Err)
		p.wanted++
	}
}

// inOrder returns the places in to.Members of the replicas that a read may ask:
// this node first, then those that answer, then those that have been silent. Of
// the others it says why not.
func (n *Node) inOrder(to *topology.ReplicaPlan, now time.Time) (order []int, absent []error) {
	order = make([]int, 0, len(to.Members))
	var slow []int
	switch {
	case to.Self < 0 || !to.Read.Of.Has(to.Self):
	case n.stall.Silent() > hedgeAfter:
		slow = append(slow, to.Self)
	default:
		order = append(order, to.Self)
	}
	for at, m := range to.Members {
		if at == to.Self || !to.Read.Of.Has(at) {
			continue
		}
		client, err := n.peers.To(m)
		switch {
		case err != nil:
			absent = append(absent, err)
		case client.Silent(now) > hedgeAfter, client.Suspect(now):
			slow = append(slow, at)
		default:
			order = append(order, at)
		}
	}
	return append(order, slow...), absent
}
