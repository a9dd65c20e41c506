package txn

import (
	"context"
	"errors"
	"slices"

	"github.com/thunderdb/thunderdb/internal/data/collection"
	"github.com/thunderdb/thunderdb/internal/vocab/claim"
	"github.com/thunderdb/thunderdb/internal/vocab/namespace"
	"github.com/thunderdb/thunderdb/kv"
)

// The holder's side of a handoff. It releases a key into a claim that waits for the receiving journal, so that
// nobody else can take the key first, and moves the key's waiters there. For a tree it commits a header that names
// the receiver, and stores that after the tree's other pages.

// handoffAnswer is the answer of handOffProgram.
type handoffAnswer struct {
	refused bool
	pending bool     // some items have yet to leave
	more    [][]byte // keys that must be asked for too, because waiters keep their order only if they move with all their keys
	tickets []uint64 // of the waiters that have been moved
}

func (a *handoffAnswer) encode() (e Encoder) {
	e.Bool(a.refused)
	e.Bool(a.pending)
	e.List(a.more)
	for _, ticket := range a.tickets {
		e.Uint(ticket)
	}
	return e
}

// askHolder requests a handoff, and updates the answer.
func (e *executor) askHolder(ctx context.Context, p *pull, a *handoffAnswer) error {
	a.pending, a.more = false, nil
	for items := range slices.Chunk(p.items, maxKeys) {
		options := Encoder{byte(e.at.number)}
		options.Uint(uint64(p.group))
		options.Bool(len(p.items) < maxKeys)
		args := [][]byte{options}
		for _, item := range items {
			args = append(args, []byte(item))
		}
		answer, err := e.l.endpoints.of(p.holder).do(ctx, Request{Program: handOffProgram, Args: args})
		if err != nil {
			return err
		}
		d := Decode(answer)
		a.refused, a.pending, a.more = d.Bool(), d.Bool() || a.pending, d.List()
		for d.More() {
			a.tickets = append(a.tickets, d.Uint())
		}
	}
	if len(a.more) > 0 {
		e.call(ctx, func(context.Context) {
			for _, key := range a.more {
				e.migration.add(p, string(key))
			}
		})
	}
	return nil
}

// handoff is what leaves once its batch has succeeded.
type handoff struct {
	handoffAnswer
	to   claim.Journal
	keys []*slot
}

// handOff takes the receiving journal, the group and whether it can ask for more, and then the items. It never
// waits, because the receiver may be asked for a handoff at the same time.
func handOff(tx *Tx, args [][]byte) ([]byte, error) {
	if len(args) == 0 {
		return nil, errMalformed
	}
	e, d, items := tx.b.e, Decode(args[0]), args[1:]
	h, group, extensible := &handoff{to: d.journal()}, Group(d.Uint()), d.Bool()
	if d.Err() != nil || h.to == e.at.number {
		return nil, errMalformed
	}
	if h.refused = e.at.number == 0 && e.keeps(group, items); !h.refused && extensible {
		h.more = e.clients.waiters.otherKeys(items)
	}
	if h.pending = len(h.more) > 0; h.refused || h.pending {
		return h.encode(), nil
	}
	for _, item := range items {
		if headerOf(item) == 0 {
			tx.Prefetch(item)
		}
	}
	for _, item := range items {
		if tree := headerOf(item); tree != 0 {
			h.pending = tx.handOffTree(tree, h.to) || h.pending
		} else if s := tx.key(item); s != nil && (s.held() || s.wantClaim || s.next != nil) {
			s.wantClaim, h.keys = true, append(h.keys, s)
		}
		if locked := errors.Is(tx.err, errLocked); locked || isForeign(tx.err) {
			tx.err, h.pending = nil, h.pending || locked
		}
	}
	tx.scope.handoff = h
	return h.encode(), nil
}

// keeps reports whether journal 0 needs a group's items for requests that cannot run elsewhere.
func (e *executor) keeps(g Group, items [][]byte) bool {
	for p := range e.migration.pulls {
		if p.needed[g] {
			return true
		}
	}
	return len(e.snapshots) > 0 || e.migration.retained.has(g, e.l.node.Now()) || slices.ContainsFunc(items, func(item []byte) bool {
		return e.backgrounds.pins[string(item)] > 0 || e.backgrounds.locked(item, nil) || len(e.backgrounds.snapshots[headerOf(item)]) > 0 ||
			slices.ContainsFunc(e.clients.waiters.on(string(item)), func(r *request) bool { return r.group == 0 })
	})
}

// handOffTree gives a tree to a journal, and reports whether its header has yet to be stored.
func (tx *Tx) handOffTree(tree collection.TreeID, to claim.Journal) (pending bool) {
	e, p := tx.b.e, (*pages)(tx)
	if page := p.read(tree, 0); page != nil {
		h, _ := decodeHeader(page.Value) // a missing one becomes that of an empty tree
		h.journal = to
		p.set(tree, 0, h.encode())
		e.backgrounds.lose(tree)
		tx.scope.tree = 0
	}
	s := e.cache.pages[string(pageKey(nil, tree, 0))]
	pending = s != nil && leaving(s.current(), e.at.number)
	e.migration.leaving = e.migration.leaving || pending
	return pending
}

// leaving reports whether a cached page is a header that gives its tree to a journal other than j.
func leaving(page *kv.Entry, j claim.Journal) bool {
	return !page.Deleted && headerOf(page.Key) != 0 && foreignTree(page, j) != nil
}

// owns reports whether the cache shows that a tree belongs to the executor's journal.
func (e *executor) owns(tree collection.TreeID) bool {
	s := e.cache.pages[string(pageKey(nil, tree, 0))]
	return s != nil && !leaving(&s.entry, e.at.number)
}

// completeHandoffs releases the keys that a published attempt hands off, moves their waiters, and completes the answers.
func (b *batch) completeHandoffs(ctx context.Context, outcomes []*outcome) {
	c := &b.e.clients
	var keys []string
	for _, o := range outcomes {
		h := o.handoff
		for _, s := range h.keys {
			if s.releasing {
				continue
			}
			s.releasing, s.receiver, keys = true, []byte{byte(h.to)}, append(keys, string(s.entry.Key))
			b.e.migration.found.add(GroupOf(namespace.Split(s.entry.Key)), b.now, steadyUse)
			for _, r := range c.waiters.on(string(s.entry.Key)) {
				c.withdraw(r)
				c.enqueue(&request{wireRequest: r.wireRequest, session: r.session, sent: b.opened, err: movedError{to: h.to}})
				if !r.session.unreachable {
					h.tickets = append(h.tickets, r.ticket)
				}
			}
		}
	}
	if len(keys) == 0 {
		return
	}
	b.l.cfg.Step(StepHandOff)
	b.l.stats.handoffs.Add(int64(len(keys)))
	b.finishReleases(ctx, keys)
	for _, o := range outcomes {
		h := o.handoff
		for _, s := range h.keys {
			if b.failed[string(s.entry.Key)] != nil {
				s.receiver, h.pending = nil, true // by the next write-back, the receiver may no longer look for it
			}
		}
		o.result.data = h.encode()
	}
}

// startTreeHandoffs writes back the trees that other journals are waiting for.
func (e *executor) startTreeHandoffs(ctx context.Context) {
	if !e.migration.leaving || e.writer.running {
		return
	}
	e.migration.leaving = false
	trees := map[collection.TreeID]bool{}
	for _, s := range e.cache.pages {
		if s.dirty && leaving(&s.entry, e.at.number) {
			trees[headerOf(s.entry.Key)] = true
		}
	}
	j := &job{partial: true}
	e.addPages(j, func(s *slot) bool {
		tree, _ := splitPageKey(s.entry.Key)
		return trees[tree]
	})
	e.startJob(ctx, j)
}

// forgetTrees drops the trees of those headers that a job has stored.
func (e *executor) forgetTrees(headers []*slot) {
	trees := map[collection.TreeID]bool{}
	for _, s := range headers {
		if tree := headerOf(s.entry.Key); !s.dirty {
			trees[tree] = true
			// After a replay, it may have restored a tree that the receiver has freed.
			e.sweeper.set(tree, knownTree{owner: e.sweeper.owner(tree), polls: foreignPolls}, true)
		}
	}
	if len(trees) == 0 {
		return
	}
	e.l.stats.handoffs.Add(int64(len(trees)))
	for _, s := range e.cache.pages {
		if tree, _ := splitPageKey(s.entry.Key); trees[tree] {
			e.cache.drop(s)
		}
	}
}
