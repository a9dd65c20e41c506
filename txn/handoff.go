package txn

import (
	"context"
	"slices"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/txn/cache"
	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/session"
)

// This file has the holder's side of a handoff. It releases a key into a claim that waits for the receiving journal,
// so that nobody else can take the key first, and moves the key's waiters there. For a tree it commits a header that
// names the receiver, and stores that after the tree's other pages.

// handoffOptions is the first argument of format.HandOffProgram. The items follow.
type handoffOptions struct {
	to    claim.Journal
	group Group
	// extensible is set if the receiver can ask for more items.
	extensible bool
}

func (o handoffOptions) encode() []byte {
	e := Encoder{byte(o.to)}
	e.Uint(uint64(o.group))
	e.Bool(o.extensible)
	return e
}

func decodeHandoffOptions(data []byte) (handoffOptions, error) {
	d := Decode(data)
	o := handoffOptions{to: d.Journal(), group: Group(d.Uint()), extensible: d.Bool()}
	return o, d.Err()
}

// handoffAnswer is the answer of format.HandOffProgram.
type handoffAnswer struct {
	refused bool
	// pending is set if some items have yet to leave.
	pending bool
	// more has keys that must be asked for too, because waiters keep their order only if they move with all their keys.
	more [][]byte
	// tickets are those of the waiters that have been moved.
	tickets []uint64
}

func (a *handoffAnswer) encode() []byte {
	var e Encoder
	e.Bool(a.refused)
	e.Bool(a.pending)
	e.List(a.more)
	for _, ticket := range a.tickets {
		e.Uint(ticket)
	}
	return e
}

func decodeHandoffAnswer(data []byte) handoffAnswer {
	d := Decode(data)
	a := handoffAnswer{refused: d.Bool(), pending: d.Bool(), more: d.List()}
	for d.More() {
		a.tickets = append(a.tickets, d.Uint())
	}
	return a
}

// handoff has the keys that leave once their batch has succeeded.
type handoff struct {
	handoffAnswer
	to   claim.Journal
	keys []*cache.Key
}

// handOff is format.HandOffProgram. It never waits, because the receiver may be asked for a handoff at the same time.
func (s system) handOff(args [][]byte) ([]byte, error) {
	if len(args) == 0 {
		return nil, format.ErrMalformed
	}
	items := args[1:]
	options, err := decodeHandoffOptions(args[0])
	if err != nil || options.to == s.e.at.number {
		return nil, format.ErrMalformed
	}
	if s.e.at.number == 0 && s.e.keeps(options.group, items) {
		return (&handoffAnswer{refused: true}).encode(), nil
	}
	if options.extensible {
		if more := s.e.sessions.OtherKeys(items); len(more) > 0 {
			return (&handoffAnswer{pending: true, more: more}).encode(), nil
		}
	}

	for _, item := range items {
		if format.HeaderOf(item) == 0 {
			s.tx.Prefetch(item)
		}
	}
	h := &handoff{to: options.to}
	for _, item := range items {
		if tree := format.HeaderOf(item); tree != 0 {
			s.handOffTree(h, tree)
		} else {
			s.handOffKey(h, item)
		}
		if s.ignore(endLocked, endArriving) {
			h.pending = true
		}
		s.ignore(endForeign) // the item has left already
	}
	s.tx.scope.handoff = h
	return h.encode(), nil
}

// keeps reports whether journal 0 needs a group's items for requests that cannot run elsewhere.
func (e *executor) keeps(g Group, items [][]byte) bool {
	for p := range e.migration.pulls {
		if p.needed[g] {
			return true
		}
	}
	if e.exports.Any() || e.migration.retained.Has(g, e.l.node.Now()) {
		return true
	}
	return slices.ContainsFunc(items, e.needsItem)
}

// needsItem reports whether a background run uses an item, or a request on several groups waits for it.
func (e *executor) needsItem(item []byte) bool {
	all := &e.backgrounds
	if all.pinned(string(item)) || all.excludes(lockWrites, item, nil) || len(all.views[format.HeaderOf(item)]) > 0 {
		return true
	}
	return slices.ContainsFunc(e.sessions.Waiters(item), func(r *session.Request) bool { return r.Group == 0 })
}

// handOffKey adds a key to a handoff, unless the journal has no claim on it.
func (s system) handOffKey(h *handoff, name []byte) {
	k := s.tx.key(name)
	if k != nil && (k.Claimed() || k.WantClaim || k.Next != nil) {
		k.WantClaim = true
		h.keys = append(h.keys, k)
	}
}

// handOffTree gives a tree to the receiver. The handoff is pending until the header is stored.
func (s system) handOffTree(h *handoff, tree collection.TreeID) {
	e := s.e
	pages := s.tx.pages()
	if page := pages.read(tree, 0); page != nil {
		header, _ := format.DecodeTreeHeader(page.Value) // a missing one becomes that of an empty tree
		header.Journal = h.to
		pages.setHeader(tree, &header)
		e.backgrounds.views.Lose(tree)
		s.tx.scope.tree = 0
	}
	if header := e.cache.Header(tree); header != nil && format.Leaves(header.Current(), e.at.number) {
		h.pending = true
		e.writer.HurryTrees()
	}
}

// treeLeft is called once the header that hands a tree off is stored.
func (e *executor) treeLeft(tree collection.TreeID) {
	e.sweeper.Trees.Left(tree)
	e.l.stats.handoffs.Add(1)
}

// completeHandoffs releases the keys that a successful attempt hands off, moves their waiters, and completes the answers.
func (b *batch) completeHandoffs(ctx context.Context, outcomes []*outcome) {
	var names []string
	for _, o := range outcomes {
		for _, k := range o.handoff.keys {
			if !k.Leaving() {
				b.startHandoff(o.handoff, k)
				names = append(names, k.Name())
			}
		}
	}
	if len(names) == 0 {
		return
	}
	b.l.store.Before(StepHandOff)
	b.l.stats.handoffs.Add(int64(len(names)))
	b.finishReleases(ctx, names)
	for _, o := range outcomes {
		h := o.handoff
		for _, k := range h.keys {
			if b.failed[k.Name()] == nil {
				continue
			}
			h.pending = true
			if k.State() == cache.HandingOff {
				k.Release() // by the next write-back, the receiver may no longer look for the key
			}
		}
		o.result.Data = h.encode()
	}
}

func (b *batch) startHandoff(h *handoff, k *cache.Key) {
	k.HandOff(h.to)
	b.e.migration.found.Add(format.GroupOfStored(k.Entry.Key), b.now, steadyUse)
	for _, r := range b.e.sessions.Waiters(k.Entry.Key) {
		b.e.sessions.Move(r, format.MovedError{To: h.to}, b.opened)
		if !r.Session.Unreachable {
			h.tickets = append(h.tickets, r.Ticket)
		}
	}
}
