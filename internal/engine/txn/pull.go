package txn

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/vocab/claim"
	"github.com/thunderdb/thunderdb/internal/vocab/namespace"
	"github.com/thunderdb/thunderdb/node/peer"
)

// The receiver's side of a handoff. The requests that use an item are parked until it has arrived with its waiters.

// A pull asks again for a pending handoff for pullPatience, and then leaves that to the next run.
const pullPatience = 250 * time.Millisecond

// pull is a request for a handoff.
type pull struct {
	holder claim.Journal
	group  Group // 0 if the holder must not refuse
	items  []string
	needed map[Group]bool // at journal 0, the groups that must not leave meanwhile
}

func (m *migration) add(p *pull, item string) {
	m.arriving[item]++
	p.items, p.needed[GroupOf(namespace.Split([]byte(item)))] = append(p.items, item), true
}

// startPulls pulls an item, and the other foreign keys of the request's groups that the batch has met.
func (b *batch) startPulls(ctx context.Context, r *request, g Group, first *foreignError) {
	e, m := b.e, &b.e.migration
	needed, pulls := map[Group]bool{g: true}, map[claim.Journal]*pull{}
	maps.Copy(needed, r.groups)
	add := func(f *foreignError) {
		if pulls[f.holder] == nil {
			pulls[f.holder] = &pull{holder: f.holder, group: g, needed: needed}
		}
		m.add(pulls[f.holder], f.item)
	}
	if add(first); first.header.Key != nil { // the tree may arrive after its request has ended
		h, _ := decodeHeader(first.header.Value)
		e.sweeper.set(headerOf(first.header.Key), knownTree{owner: bytes.Clone(h.owner)}, false)
	}
	for key, err := range b.failed {
		if f, ok := errors.AsType[*foreignError](err); ok && f.header.Key == nil && m.arriving[key] == 0 && needed[GroupOf(namespace.Split([]byte(key)))] {
			add(f)
		}
	}
	for _, p := range pulls {
		m.pulls[p] = true
		e.background.Go(func() { e.pull(ctx, p) })
	}
}

// pull gets the items and their waiters, and then lets the parked requests run.
func (e *executor) pull(ctx context.Context, p *pull) {
	e.l.cfg.Step(StepPull)
	var answer handoffAnswer
	var err error
	for began, wait := time.Now(), time.Millisecond/2; ; wait *= 2 {
		if err = e.askHolder(ctx, p, &answer); err != nil || !answer.pending || time.Since(began) > pullPatience || !sleep.For(ctx, wait) {
			break
		}
	}
	if err != nil {
		if !errors.Is(err, peer.ErrNotSent) {
			e.leftovers.scans.Add(1) // the handoff may still happen
		}
		sleep.For(ctx, pullPatience)
	}
	for limit, done, wait := time.Now().Add(2*heartbeat), false, time.Millisecond; ; wait = min(2*wait, heartbeat/16) {
		ran := e.call(ctx, func(context.Context) {
			if done = e.clients.hasTickets(answer.tickets) || time.Now().After(limit); done {
				e.finishPull(p, answer.refused)
			}
		})
		if !ran || done || !sleep.For(ctx, wait) {
			return
		}
	}
}

// hasTickets reports whether requests with all these tickets are here.
func (c *clients) hasTickets(tickets []uint64) bool {
	if len(tickets) == 0 {
		return true
	}
	here := map[uint64]bool{}
	for _, s := range c.sessions {
		for _, r := range s.requests {
			here[r.ticket] = true
		}
	}
	return !slices.ContainsFunc(tickets, func(ticket uint64) bool { return !here[ticket] })
}

func (e *executor) finishPull(p *pull, refused bool) {
	m, now := &e.migration, e.l.node.Now()
	delete(m.pulls, p)
	for _, item := range p.items {
		if m.arriving[item]--; m.arriving[item] == 0 {
			delete(m.arriving, item)
		}
		if !refused && headerOf([]byte(item)) == 0 {
			e.leftovers.doubt([]byte(item), true) // so that it is released even if no request uses it
		}
	}
	if m.found.add(p.group, now, steadyUse); refused {
		m.refused.add(p.group, now, e.l.cfg.Retain)
	}
	e.clients.unpark()
	sortByTicket(e.clients.queue)
}
