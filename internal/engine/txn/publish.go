package txn

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/work"
)

// The end of an attempt: its changes are discarded, or applied to the cache and the sessions.

func (b *batch) rollBack() {
	for _, s := range slices.Concat(b.keys, b.pages) {
		if s.next = nil; s.unread {
			b.e.cache.drop(s)
		}
	}
	for i := range b.outcomes {
		b.outcomes[i].result.lease.Release()
	}
}

// publish applies a committed attempt to the executor's state.
func (b *batch) publish(ctx context.Context) {
	e, c := b.e, &b.e.clients
	b.saveKeys()
	for _, slots := range [...][]*slot{b.keys, b.pages} {
		for _, s := range slots {
			if s.wantClaim, s.wantRenewal = false, false; s.next != nil {
				if s.page {
					e.backgrounds.beforeCommit(s)
				}
				e.cache.commit(s, e.journal.seq)
				if committed := e.l.cfg.Committed; committed != nil && !s.page {
					committed(&s.entry)
				}
			}
		}
	}
	for _, s := range b.pages {
		e.sweeper.observe(&s.entry)
	}
	e.room.grown += b.growth
	e.account() // before background runs return their memory
	clear(c.ready)
	c.recheck = false
	for _, key := range b.unserved {
		c.ready[key] = true
	}
	c.queue = slices.DeleteFunc(c.queue, func(r *request) bool { return r.settled == e.cache.attempt })
	pushes := map[*session][]result{}
	tell := func(o *outcome, index int) {
		if s, told := o.session, b.settle(o, index); s.exchange == nil {
			pushes[s] = append(pushes[s], told)
		}
	}
	var handoffs []*outcome // they also move the waiters that this batch registers
	replicas, waited := max(0, time.Since(b.opened)-b.running), time.Duration(0)
	for i := range b.outcomes {
		o := &b.outcomes[i]
		if o.groups != nil && b.l.own[o.program] == nil {
			e.retain(o.request, b.now)
		}
		if o.counted {
			waited += max(0, b.opened.Sub(o.sent))
		}
		if step := o.step; step != nil && !b.settleStep(o) { // which may replace the request
			o.result.lease.Release()
			step.times.Spend(work.Times{Running: o.times.Running, Replicas: replicas})
			continue
		}
		if o.session.capacity != 0 {
			o.result.times = o.times
			o.result.times.Replicas += replicas
		}
		if o.handoff != nil {
			handoffs = append(handoffs, o)
		} else {
			tell(o, i)
		}
	}
	b.completeHandoffs(ctx, handoffs)
	for _, o := range handoffs {
		tell(o, 0)
	}
	for s, results := range pushes {
		member, r := s.member, &reply{token: s.token, results: results}
		e.background.Go(func() { e.at.push(ctx, member, s.id, r) }) // otherwise its next heartbeat gets them
	}
	e.l.stats.waited.Add(int64(waited))
	e.l.stats.requests.Add(int64(len(b.outcomes) + b.parts))
	e.at.blockedKeys.Store(int64(len(c.waiters)))
}

// settleStep passes a step's outcome to its background run. If that ends the run, it makes the outcome
// that of the run's request, and reports whether it decides that.
func (b *batch) settleStep(o *outcome) bool {
	c, s := &b.e.clients, o.step
	switch {
	case s.landed:
		s.done <- ErrUnblocked
		return false
	case o.cause == nil && !s.takeLocks():
		c.park(o.request)
		return false
	case o.cause == nil && s.shares != nil:
		shared := make([]*slot, len(s.shares))
		for i, key := range s.shares {
			shared[i] = b.cache.keys[key]
		}
		s.w.now = cmp.Or(s.w.now, b.now) // a run that has started keeps its time
		s.give(shared)
		s.done <- nil
		return false
	case !s.final, errors.Is(o.cause, errConflict) && o.err == nil:
		s.done <- o.cause
		return false
	}
	s.unstage(!o.wrote)
	s.land()
	s.done <- nil
	r := s.owner
	spent, _ := s.times.TakeTimes()
	r.times.Add(spent)
	r.times.Add(o.times)
	switch o.request, r.aside = r, nil; {
	case !r.waits(), o.cause == nil && o.block == nil, o.cause != nil && !transient(o.cause):
		r.resume(c.ready)
		return true
	case o.cause != nil, slices.ContainsFunc(r.queues, func(q *waitQueue) bool { return b.wrote(q.key) }):
		r.resume(c.deferred)
	}
	return false
}

// wrote reports whether the published attempt may have changed a key.
func (b *batch) wrote(key string) bool {
	s := b.cache.keys[key]
	return s == nil || s.seq == b.e.journal.seq && b.committed
}

// settle records the outcome with the given index, and returns what its origin must learn.
func (b *batch) settle(o *outcome, index int) result {
	c, s := &b.e.clients, o.session
	o.uncount()
	c.unblock(o.request)
	if o.block == nil {
		if o.wrote && o.program == operationsProgram {
			o.result.data = withReceipt(o.result.data, &b.e.journal.receipt)
		}
		if o.result.status == statusMoved && o.ticket != 0 { // its origin may have missed the notice
			o.result.data = append(o.result.data, o.notice().data...)
		}
		kept := keptResult{result: o.result}
		if kept.lease.Set(kept.answer().retained()); o.wrote {
			kept.seq, kept.logged = b.e.journal.seq, time.Now()
		}
		delete(s.requests, o.id)
		s.results[o.id] = kept
		return s.offer(&kept, s.member == b.l.node.Name())
	}
	o.lease = o.result.lease
	o.lease.Set(o.block.size())
	o.lease.Pin()
	c.blockedBytes += o.lease.Bytes()
	c.block(o.request, o.block, b.now)
	for _, q := range o.queues {
		slot := b.cache.keys[q.key]
		if slot.pinned = true; b.writtenBy[slot] > index {
			c.ready[q.key] = true
		}
	}
	notice := o.notice()
	if s.exchange != nil {
		s.exchange.blocked = append(s.exchange.blocked, notice)
	} else {
		s.unnoticed = append(s.unnoticed, o.id)
	}
	return notice
}

func cloneAll(all [][]byte) [][]byte {
	var e Encoder
	e.List(all)
	return Decode(e).List()
}
