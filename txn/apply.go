package txn

import (
	"context"
	"iter"
	"time"

	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/txn/cache"
	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/session"
)

// This file has step 5 of a batch: a successful attempt changes the executor's state.

// pushes has the results for the sessions that have no frame in progress.
type pushes map[*session.Session][]format.Result

// apply makes the attempt's writes and outcomes final.
func (b *batch) apply(ctx context.Context) {
	e := b.e
	b.applyWrites()
	b.publish()
	e.account() // before background runs return their memory
	e.sessions.Served(b.unserved)
	e.sessions.RemoveDecided(b.cache.Attempt)

	unasked := pushes{}
	var handoffs []*outcome
	requests := b.extraParts
	var waited time.Duration
	atReplicas := max(0, time.Since(b.opened)-b.running)
	for i := range b.outcomes {
		o := &b.outcomes[i]
		r := o.request
		if r.Groups != nil && b.l.systemPrograms[r.Program] == nil {
			e.migration.retain(r.Groups, b.now, b.l.cfg.Retain)
		}
		if r.State() == session.Arrived {
			waited += max(0, b.opened.Sub(r.Sent))
		}
		if r.Step != nil && !b.applyStep(o) {
			o.result.Lease.Release()
			stepOf(r).run.times.Spend(work.Times{Running: o.request.Times.Running, Replicas: atReplicas})
			continue
		}
		requests++
		o.result.Times = o.request.Times
		o.result.Times.Replicas += atReplicas
		if o.handoff != nil { // it comes last, because it also moves the waiters that this batch registers
			handoffs = append(handoffs, o)
		} else {
			b.applyOutcome(o, i, unasked)
		}
	}
	b.completeHandoffs(ctx, handoffs)
	for _, o := range handoffs {
		b.applyOutcome(o, 0, unasked)
	}

	b.writeThrough(ctx)
	for s, results := range unasked {
		member := s.Member
		reply := &format.Reply{Token: s.Token, Results: results}
		e.helpers.Go(func() { e.at.push(ctx, member, s.ID, reply) }) // if this fails, the next heartbeat gets them
	}
	b.l.stats.waited.Add(int64(waited))
	b.l.stats.requests.Add(int64(requests))
	e.at.gauges.blockedKeys.Store(int64(e.sessions.CountAwaited()))
}

// applyWrites makes the attempt's writes the cache's committed state.
func (b *batch) applyWrites() {
	e := b.e
	e.listings.Save(b.keys, b.now, b.stampOf)
	for _, k := range b.keys {
		k.WantClaim = false
		k.WantRenewal = false
		if k.Next == nil {
			continue
		}
		b.cache.CommitKey(k, e.journal.Seq)
		if committed := b.l.cfg.Committed; committed != nil {
			committed(&k.Entry)
		}
	}
	for _, p := range b.pages {
		e.backgrounds.views.BeforeCommit(p)
		b.cache.CommitPage(p, e.journal.Seq)
		e.sweeper.Trees.Committed(&p.Entry)
	}
	e.space.Grown += b.growth
}

// stampOf returns the stamp of the attempt's write of a key. A background run takes effect when it freezes its keys.
func (b *batch) stampOf(k *cache.Key) uint64 {
	if lock := b.e.backgrounds.locks[string(k.Entry.Key)]; lock.mode == lockFrozen {
		return lock.holder.frozenStamp
	}
	return b.stamp
}

// applyOutcome finishes or blocks the request of the outcome with the given index.
func (b *batch) applyOutcome(o *outcome, index int, unasked pushes) {
	var told format.Result
	if o.block != nil {
		told = b.applyBlock(o, index)
	} else {
		told = b.applyResult(o)
	}
	if s := o.request.Session; !s.InExchange() {
		unasked[s] = append(unasked[s], told)
	}
}

func (b *batch) applyResult(o *outcome) format.Result {
	b.l.NoteUnreadable(o.damaged)
	j := b.e.journal
	if !o.wrote {
		return b.e.sessions.Finish(o.request, o.result, 0)
	}
	if o.request.Program == format.OperationsProgram { // the answer in the journal keeps the previous commit's receipt
		o.result.Data = format.ReplaceReceipt(o.result.Data, &j.Receipt)
	}
	return b.e.sessions.Finish(o.request, o.result, j.Seq)
}

func (b *batch) applyBlock(o *outcome, index int) format.Result {
	notice := b.e.sessions.Block(o.request, o.block, o.result.Lease, b.now)
	for name := range o.request.Keys() {
		k := b.cache.Keys[name]
		k.Pinned = true
		if b.writtenBy[k] > index { // a later request of this batch has written the key
			b.e.sessions.Wake(name)
		}
	}
	return notice
}

// applyStep passes a step's outcome to its background run. If that ends the run, the outcome becomes that of the
// run's request, and applyStep reports whether it decides the request.
func (b *batch) applyStep(o *outcome) (decides bool) {
	sessions := b.e.sessions
	carrier := o.request
	step := stepOf(carrier)
	g := step.run
	if !g.finished && o.cause == nil && !g.takeLocks(step.locks) {
		sessions.Park(carrier)
		return false
	}
	sessions.FinishStep(carrier)

	mustRepeat := endingOf(o.cause) == endConflict && carrier.Err == nil
	switch {
	case g.finished:
		step.done <- ErrUnblocked
	case o.cause == nil && step.shares != nil:
		g.receiveShared(b, step.shares)
		step.done <- nil
	case !step.final, mustRepeat:
		step.done <- o.cause
	default:
		g.unstage(!o.wrote)
		g.Finish()
		step.done <- nil
		return b.returnToOwner(o, g)
	}
	return false
}

// returnToOwner gives the outcome of a finished background run to its request, and reports whether that decides it.
func (b *batch) returnToOwner(o *outcome, g *background) (decides bool) {
	r := g.owner
	spent, _ := g.times.TakeTimes()
	r.Times.Add(spent)
	r.Times.Add(o.request.Times)
	o.request = r

	blocksAgain := o.cause == nil && o.block != nil
	mayPass := endingOf(o.cause) == endUnavailable
	if r.Waits() && (blocksAgain || mayPass) {
		b.e.sessions.KeepWaiting(r, mayPass || b.wroteAny(r.Keys()))
		return false
	}
	b.e.sessions.WakeBehind(r)
	return true
}

// wroteAny reports whether the attempt may have changed one of some keys.
func (b *batch) wroteAny(names iter.Seq[string]) bool {
	for name := range names {
		if k := b.cache.Keys[name]; k == nil || (b.committed && k.Seq == b.e.journal.Seq) {
			return true
		}
	}
	return false
}
