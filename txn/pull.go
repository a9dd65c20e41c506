package txn

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/origin"
	"github.com/thunderdb/thunderdb/txn/session"
)

// This file has the receiver's side of a handoff. The requests that use an item are parked until it has arrived
// with its waiters.

// pullPatience is how long a pull asks again for a pending handoff. Then it leaves that to the next run.
const pullPatience = 250 * time.Millisecond

// pull is a request for a handoff.
type pull struct {
	holder claim.Journal
	// group is 0 if the holder must not refuse.
	group Group
	// items are stored keys of keys and of headers.
	items []string
	// needed has the groups that must not leave journal 0 meanwhile.
	needed map[Group]bool
}

func (m *migration) addItem(p *pull, item string) {
	m.arriving[item]++
	p.items = append(p.items, item)
	p.needed[format.GroupOfStored([]byte(item))] = true
}

// startPulls pulls an item for a request on a group, and the other foreign keys of the request's groups that the
// batch has met.
func (b *batch) startPulls(ctx context.Context, r *session.Request, g Group, first *foreignItem) {
	e := b.e
	m := &e.migration
	delay := countPull(r, first.name)
	needed := map[Group]bool{g: true}
	maps.Copy(needed, r.Groups)
	pulls := map[claim.Journal]*pull{}
	add := func(f *foreignItem) {
		if pulls[f.holder] == nil {
			pulls[f.holder] = &pull{holder: f.holder, group: g, needed: needed}
		}
		m.addItem(pulls[f.holder], f.name)
	}

	add(first)
	if first.header != nil {
		e.sweeper.Trees.Arriving(first.header)
	}
	for name, err := range b.failed {
		f := foreignItemOf(err)
		isKey := f != nil && f.header == nil
		if isKey && m.arriving[name] == 0 && needed[format.GroupOfStored([]byte(name))] {
			add(f)
		}
	}
	for _, p := range pulls {
		m.pulls[p] = true
		e.helpers.Go(func() { e.pull(ctx, p, delay) })
	}
}

// countPull records that a request pulls an item, and returns how long the pull must wait first. A pull that is
// repeated backs off: until a tree's new header is stored, each of two journals can say that the other has the tree.
func countPull(r *session.Request, item string) (delay time.Duration) {
	r.Pulls++
	if item != r.Pulled {
		r.Pulled = item
		r.RepeatedPulls = 0
		return 0
	}
	delay = sleep.Backoff{First: time.Millisecond, Max: pullPatience}.Delay(r.RepeatedPulls)
	r.RepeatedPulls++
	return delay
}

// pull gets the items and their waiters, and then lets the parked requests run. It has a goroutine of its own.
func (e *executor) pull(ctx context.Context, p *pull, delay time.Duration) {
	if delay > 0 {
		sleep.For(ctx, delay)
	}
	e.l.store.Before(StepPull)
	answer, err := e.awaitHandoff(ctx, p)
	if err != nil {
		if !errors.Is(err, peer.ErrNotSent) {
			e.sweeper.Leftovers.RequestScan() // the handoff may still happen
		}
		sleep.For(ctx, pullPatience)
	}

	// The waiters come from their origins, so they may take a moment.
	limit := time.Now().Add(2 * format.Heartbeat)
	for range (sleep.Backoff{First: time.Millisecond, Max: format.Heartbeat / 16}).Attempts(ctx) {
		finished := false
		ran := e.call(ctx, func(context.Context) {
			finished = e.sessions.HasTickets(answer.tickets) || time.Now().After(limit)
			if finished {
				e.finishPull(p, answer.refused)
			}
		})
		if !ran || finished {
			return
		}
	}
}

// awaitHandoff asks the holder until no item is pending, or for pullPatience.
func (e *executor) awaitHandoff(ctx context.Context, p *pull) (answer handoffAnswer, err error) {
	began := time.Now()
	for range (sleep.Backoff{First: time.Millisecond / 2, Max: 2 * pullPatience}).Attempts(ctx) {
		err = e.askHolder(ctx, p, &answer)
		if err != nil || !answer.pending || time.Since(began) > pullPatience {
			break
		}
	}
	return answer, err
}

// askHolder requests a handoff once, and updates the answer.
func (e *executor) askHolder(ctx context.Context, p *pull, a *handoffAnswer) error {
	a.pending = false
	a.more = nil
	for items := range slices.Chunk(p.items, maxKeys) {
		options := handoffOptions{to: e.at.number, group: p.group, extensible: len(p.items) < maxKeys}
		args := [][]byte{options.encode()}
		for _, item := range items {
			args = append(args, []byte(item))
		}
		data, err := e.l.client.At(p.holder).Do(ctx, Request{Program: format.HandOffProgram, Args: args, Detour: origin.Fail})
		if err != nil {
			return err
		}
		part := decodeHandoffAnswer(data)
		a.refused = part.refused
		a.pending = a.pending || part.pending
		a.more = part.more
		a.tickets = append(a.tickets, part.tickets...)
	}
	if len(a.more) > 0 {
		e.call(ctx, func(context.Context) {
			for _, key := range a.more {
				e.migration.addItem(p, string(key))
			}
		})
	}
	return nil
}

func (e *executor) finishPull(p *pull, refused bool) {
	m := &e.migration
	delete(m.pulls, p)
	for _, item := range p.items {
		m.arriving[item]--
		if m.arriving[item] == 0 {
			delete(m.arriving, item)
		}
		if !refused && format.HeaderOf([]byte(item)) == 0 {
			e.sweeper.Leftovers.Doubt([]byte(item)) // so that the key is released even if no request uses it
		}
	}
	now := e.l.node.Now()
	m.found.Add(p.group, now, steadyUse)
	if refused {
		m.refused.Add(p.group, now, e.l.cfg.Retain)
	}
	e.sessions.Unpark()
	e.sessions.SortByTicket()
}
