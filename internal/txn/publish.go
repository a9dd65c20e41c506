package txn

import (
	"context"
	"slices"
)

// The end of an attempt: its changes are discarded, or applied to the cache and the sessions.

func (b *batch) rollBack() {
	for _, s := range slices.Concat(b.keys, b.pages) {
		if s.next = nil; s.unread {
			b.e.cache.drop(s)
		}
	}
}

// publish applies a committed attempt to the executor's state.
func (b *batch) publish(ctx context.Context) {
	e, c := b.e, &b.e.clients
	b.saveKeys()
	for _, slots := range [...][]*slot{b.keys, b.pages} {
		for _, s := range slots {
			if s.wantClaim = false; s.next != nil {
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
	e.cache.trim(e.l.cfg.Cache)
	clear(c.ready)
	c.recheck = false
	pushes := map[*session][]result{}
	for i := range b.outcomes {
		if o := &b.outcomes[i]; b.settle(o, i) && o.session.exchange == nil {
			pushes[o.session] = append(pushes[o.session], o.result)
		}
	}
	c.queue = slices.DeleteFunc(c.queue, func(r *request) bool { return r.settled == e.cache.attempt })
	for s, results := range pushes {
		member, r := s.member, &reply{token: s.token, results: results}
		e.background.Go(func() { e.l.push(ctx, member, s.id, r) }) // otherwise its next heartbeat gets them
	}
	e.l.stats.requests.Add(int64(len(b.outcomes)))
	e.l.stats.blockedKeys.Store(int64(len(c.waiters)))
}

// settle records the outcome with the given index, and reports whether it is final.
func (b *batch) settle(o *outcome, index int) bool {
	c, s := &b.e.clients, o.session
	if o.keys == nil {
		s.queued--
	}
	c.unblock(o.request)
	if o.blockedOn == nil {
		kept := keptResult{result: o.result}
		if o.wrote {
			kept.seq = b.e.journal.seq
		}
		delete(s.requests, o.id)
		s.results[o.id] = kept
		return true
	}
	o.args = cloneAll(o.resume)
	c.block(o.request, o.blockedOn, b.now)
	for _, key := range o.blockedOn {
		slot := b.e.cache.keys[key]
		if slot.pinned = true; b.writtenBy[slot] > index {
			c.ready[key] = true
		}
	}
	return false
}

func cloneAll(all [][]byte) [][]byte {
	var e Encoder
	e.List(all)
	return Decode(e).List()
}
