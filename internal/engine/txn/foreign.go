package txn

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/thunderdb/thunderdb/internal/data/collection"
	"github.com/thunderdb/thunderdb/internal/vocab/claim"
	"github.com/thunderdb/thunderdb/internal/vocab/namespace"
	"github.com/thunderdb/thunderdb/kv"
)

// A key that another journal has claimed, or a tree that belongs to one, is foreign. A run that meets one ends.
// Then either its request moves, or the executor pulls the item: it asks the holder for a handoff (pull.go and
// handoff.go). Batches never wait for another executor.
//
// Journal 0 runs the requests on several groups. It gets whatever they need, and retains the groups that they use
// repeatedly, so that shared keys stay in one place. A request that has moved maxMoves times counts as one of them,
// and therefore none can starve.

const (
	maxMoves = 3
	// maxPulls is how many handoffs a request may cause at a journal other than 0.
	maxPulls = 16
	// A group is in steady use if its home finds it at journal 0 twice within this time.
	steadyUse = time.Second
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
	request  *request          // nil in the background
	group    Group             // 0 once it has used several
	internal bool              // it runs one of the layer's own programs, which may use any group anywhere
	handoff  *handoff          // if it is one, it commits even in a paused journal or a full cluster
	tree     collection.TreeID // the last that was checked
}

// migration is an executor's state of handoffs.
type migration struct {
	arriving map[string]int // counts the pulls of each item
	pulls    map[*pull]bool
	leaving  bool // a journal waits for a tree that is not written back
	// At journal 0, the groups that requests on several groups have used once, and again.
	shared, retained recentGroups
	// At the others, the groups that were at journal 0, and that it has refused to release.
	found, refused recentGroups
}

func newMigration() migration {
	return migration{arriving: map[string]int{}, pulls: map[*pull]bool{}}
}

// enter reports whether a run may use a key at this journal, and otherwise aborts it.
func (tx *Tx) enter(key []byte) bool {
	if tx.b != nil && len(tx.b.e.migration.arriving) > 0 && tx.b.e.migration.arriving[string(key)] > 0 {
		tx.Abort(errArriving)
		return false
	}
	switch g, s := GroupOf(namespace.Split(key)), &tx.scope; {
	case s.internal, g == s.group:
	case tx.w.journal != 0:
		tx.Abort(errSpans)
		return false
	default:
		s.span(g)
	}
	return true
}

// span records that a run at journal 0 uses a further group.
func (s *scope) span(g Group) {
	if r := s.request; r != nil && len(r.groups) < maxKeys { // the record only saves handoffs
		if r.groups == nil {
			r.groups = map[Group]bool{}
		}
		r.groups[s.group], r.groups[g] = true, true
	}
	s.group = 0
}

// expect notes the group of a key that a run on several groups has announced, so that one pull gets all its keys.
func (tx *Tx) expect(key []byte) {
	if s := &tx.scope; s.group == 0 && tx.w.journal == 0 {
		if g := GroupOf(namespace.Split(key)); g != 0 {
			s.span(g)
		}
	}
}

// retain records the groups of a request that has finished.
func (e *executor) retain(r *request, now int64) {
	m := &e.migration
	for g := range r.groups {
		if m.shared.has(g, now) {
			m.retained.add(g, now, e.l.cfg.Retain)
		}
		m.shared.add(g, now, e.l.cfg.Retain)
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
	b.startPulls(ctx, r, g, f)
	return errArriving
}
