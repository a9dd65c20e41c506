package txn

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/data/collection"
	"github.com/thunderdb/thunderdb/internal/vocab/claim"
	"github.com/thunderdb/thunderdb/internal/vocab/namespace"
	"github.com/thunderdb/thunderdb/kv"
)

// A key that another journal has claimed, or a tree that belongs to one, is foreign. A run that meets one ends.
// Then either its request moves, or the executor pulls the item: it asks the holder for a handoff (handoff.go),
// and parks the requests that use the item until it has arrived. Batches never wait for another executor.
//
// Journal 0 runs the requests on several groups. It gets whatever they need, and retains those groups while they
// go on, so that shared keys stay in one place. A request that has moved maxMoves times counts as one of them,
// and therefore none can starve.

const (
	maxMoves = 3
	// maxPulls is how many handoffs a request may cause at a journal other than 0.
	maxPulls = 16
	// A group is in steady use if its home finds it at journal 0 twice within this time.
	steadyUse = time.Second
	// A pull asks again for a pending handoff for pullPatience, and then leaves that to the next run.
	pullPatience = 250 * time.Millisecond
)

// foreignError ends a run that needs a foreign item.
type foreignError struct {
	item   string // a stored key, or that of a tree's header
	holder claim.Journal
	header kv.Entry // of a tree
}

func (f *foreignError) Error() string { return fmt.Sprintf("a key is in use at journal %d", f.holder) }

func isForeign(err error) bool { return errors.As(err, new(*foreignError)) }

// foreignTree returns an error if a header, which may be missing, gives its tree to a journal other than j.
func foreignTree(page *kv.Entry, j claim.Journal) *foreignError {
	h, _ := decodeHeader(page.Value)
	if page.Deleted {
		h.journal = creatorOf(headerOf(page.Key))
	}
	if h.journal == j {
		return nil
	}
	return &foreignError{item: string(page.Key), holder: h.journal, header: *page}
}

// movedError sends a request to another journal. It has changed nothing at this one.
type movedError struct {
	to    claim.Journal
	spans bool // it stays at journal 0, like a request on several groups
}

func (m movedError) Error() string { return fmt.Sprintf("the request moves to journal %d", m.to) }

var (
	errSpans          = movedError{spans: true}
	errArriving error = &classified{"a key is arriving from another journal", errLocked}
)

// scope is what a run may use at its journal.
type scope struct {
	e        *executor // a background run may only use its migration.retained
	group    Group     // 0 once it has used several
	internal bool      // it runs one of the layer's own programs, which may use any group anywhere
	handoff  *handoff  // if it is one, it commits even in a paused journal or a full cluster
	// The last that were checked:
	retained Group
	tree     collection.TreeID
}

// migration is an executor's state of handoffs.
type migration struct {
	arriving map[string]int // counts the pulls of each item
	pulls    map[*pull]bool
	leaving  bool // a journal waits for a tree that is not written back
	// At journal 0, the groups that it keeps. At the others, the groups that were found there, and that it has kept.
	retained, found, refused recentGroups
}

func newMigration() migration {
	return migration{arriving: map[string]int{}, pulls: map[*pull]bool{}}
}

// enter reports whether a run may use a key at this journal, and otherwise aborts it.
func (tx *Tx) enter(key []byte) bool {
	s := &tx.scope
	if tx.b != nil && len(s.e.migration.arriving) > 0 && s.e.migration.arriving[string(key)] > 0 {
		tx.Abort(errArriving)
		return false
	}
	switch g := GroupOf(namespace.Split(key)); {
	case s.internal, g == s.group:
	case tx.w.journal != 0:
		tx.Abort(errSpans)
		return false
	default:
		tx.retain(s.group)
		tx.retain(g)
		s.group = 0
	}
	return true
}

func (tx *Tx) retain(g Group) {
	if s := &tx.scope; g != 0 && g != s.retained {
		s.retained = g
		s.e.migration.retained.add(g, tx.w.l.node.Now(), tx.w.l.cfg.Retain)
	}
}

// localKey is Tx.key for a program that skips the keys which are foreign or arriving.
func (tx *Tx) localKey(key []byte) *slot {
	if tx.err != nil {
		return nil
	}
	s := tx.key(key)
	if errors.Is(tx.err, errArriving) || isForeign(tx.err) {
		tx.err = nil
	}
	return s
}

// resolve decides what becomes of a request whose run has met a foreign item. It returns a movedError or errArriving.
func (b *batch) resolve(ctx context.Context, r *request, tx *Tx, f *foreignError) error {
	m, g, now := &b.e.migration, tx.scope.group, b.l.node.Now()
	switch {
	case b.journal == 0 && g != 0:
		return movedError{to: f.holder}
	case b.journal == 0:
	case g == 0, b.e.pausing, r.pulls >= maxPulls:
		return errSpans
	case f.holder == 0 && (!m.found.has(g, now) || m.refused.has(g, now)): // only a group in steady use is worth a handoff
		m.found.add(g, now, steadyUse)
		return movedError{}
	}
	r.pulls++
	b.startPulls(ctx, g, f)
	return errArriving
}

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

// startPulls pulls an item, and the other foreign keys that the batch has met, unless they are outside a group.
func (b *batch) startPulls(ctx context.Context, g Group, first *foreignError) {
	e, m := b.e, &b.e.migration
	needed, pulls := map[Group]bool{}, map[claim.Journal]*pull{}
	for i := 0; i < len(b.keys) && b.journal == 0; i++ {
		needed[GroupOf(namespace.Split(b.keys[i].entry.Key))] = true
	}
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
		if f, ok := errors.AsType[*foreignError](err); ok && f.header.Key == nil && m.arriving[key] == 0 && (g == 0 || g == GroupOf(namespace.Split([]byte(key)))) {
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
		if err = e.askHolder(ctx, p, &answer); err != nil || !answer.pending || time.Since(began) > pullPatience || !pause(ctx, wait) {
			break
		}
	}
	if err != nil {
		e.leftovers.scans.Add(1) // the handoff may still happen
		pause(ctx, pullPatience)
	}
	for limit, done := time.Now().Add(2*heartbeat), false; ; {
		ran := e.call(ctx, func(context.Context) {
			if done = e.clients.hasTickets(answer.tickets) || time.Now().After(limit); done {
				e.finishPull(p, answer.refused)
			}
		})
		if !ran || done || !pause(ctx, time.Millisecond) {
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
	if refused {
		m.refused.add(p.group, now, e.l.awayFor())
	}
	if e.at.number != 0 {
		m.found.add(p.group, now, steadyUse)
	} else {
		for g := range p.needed {
			m.retained.add(g, now, e.l.cfg.Retain)
		}
	}
	e.clients.unpark()
	sortByTicket(e.clients.queue)
}
