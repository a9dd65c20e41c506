package txn

import (
	"errors"
	"fmt"
	"time"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/session"
	"github.com/thunderdb/thunderdb/txn/storage"
)

// A key that another journal has claimed, or a tree that belongs to one, is foreign. A run that meets one ends.
// Then either its request moves, or the executor pulls the item, as decideForeign says: it asks the holder for a
// handoff (pull.go and handoff.go). Batches never wait for another executor.
//
// Journal 0 retains the groups that requests on several groups use repeatedly, so that shared keys stay in one place.

// A group is in steady use if its home finds it at journal 0 twice within steadyUse.
const steadyUse = time.Second

// foreignItem is the error that ends a run which needs a foreign key or tree.
type foreignItem struct {
	// name is the stored key of the key, or of the tree's header.
	name   string
	holder claim.Journal
	// header is nil for a key.
	header *kv.Entry
}

func (f *foreignItem) Error() string { return fmt.Sprintf("a key is in use at journal %d", f.holder) }

// foreignItemOf returns the item that an error is about, or nil.
func foreignItemOf(err error) *foreignItem {
	f, _ := errors.AsType[*foreignItem](err)
	return f
}

// foreignTree returns the item for a tree's header, which may be missing.
func foreignTree(header *kv.Entry) *foreignItem {
	return &foreignItem{name: string(header.Key), holder: format.HolderOf(header), header: new(*header)}
}

// migration is an executor's state of handoffs.
type migration struct {
	pulls map[*pull]bool
	// arriving counts the pulls of each item.
	arriving map[string]int
	// At journal 0, shared has the groups that requests on several groups have used once, and retained those that
	// they have used again.
	shared, retained storage.RecentGroups
	// At other journals, found has the groups that were at another one, and refused those that journal 0 has
	// refused to release.
	found, refused storage.RecentGroups
}

func newMigration() migration {
	return migration{arriving: map[string]int{}, pulls: map[*pull]bool{}}
}

func (m *migration) pulling() bool { return len(m.pulls) > 0 }

func (m *migration) isArriving(name []byte) bool {
	return len(m.arriving) > 0 && m.arriving[string(name)] > 0
}

func (m *migration) inSteadyUse(g Group, now int64) bool {
	return m.found.Has(g, now) && !m.refused.Has(g, now)
}

// retain records the groups of a request on several groups that has finished.
func (m *migration) retain(groups map[Group]bool, now int64, d time.Duration) {
	for g := range groups {
		if m.shared.Has(g, now) {
			m.retained.Add(g, now, d)
		}
		m.shared.Add(g, now, d)
	}
}

// scope is what a run may use at its journal.
type scope struct {
	// request is nil in the background.
	request *session.Request
	// group is that of the run's keys. It is 0 once the run has used several.
	group Group
	// system is set for a system program, which may use any group anywhere.
	system bool
	// handoff is set if the run is one.
	handoff *handoff
	// tree is the last tree that was found to belong to the journal.
	tree collection.TreeID
}

// enterGroup reports whether a run may use a key's group at this journal, and otherwise aborts it.
func (tx *Tx) enterGroup(key []byte) bool {
	s := &tx.scope
	g := format.GroupOfStored(key)
	if s.system || g == s.group {
		return true
	}
	if tx.w.journal != 0 {
		tx.Abort(format.ErrSpans)
		return false
	}
	s.span(g)
	return true
}

// expectGroup notes the group of a key that a run on several groups has announced, so that one pull gets all its keys.
func (tx *Tx) expectGroup(key []byte) {
	if tx.scope.group != 0 || tx.w.journal != 0 {
		return
	}
	if g := format.GroupOfStored(key); g != 0 {
		tx.scope.span(g)
	}
}

// span records that a run at journal 0 uses a further group.
func (s *scope) span(g Group) {
	if r := s.request; r != nil && len(r.Groups) < maxKeys { // the record only saves handoffs, so it may be incomplete
		if r.Groups == nil {
			r.Groups = map[Group]bool{}
		}
		r.Groups[s.group] = true
		r.Groups[g] = true
	}
	s.group = 0
}

// checkTree implements host. No other page may be fetched before the header has shown that the tree belongs to the
// journal, because the previous holder stores the header last.
func (b *batch) checkTree(tx *Tx, tree collection.TreeID) bool {
	var space [32]byte
	if b.e.migration.isArriving(format.PageKey(space[:0], tree, 0)) {
		tx.Abort(errArriving)
		return false
	}
	header := tx.pages().load(tree, 0)
	if header == nil {
		return false
	}
	if format.Leaves(header, b.journal) {
		b.e.writer.HurryTrees() // its receiver may not be asking any more
		tx.Abort(foreignTree(header))
		return false
	}
	tx.scope.tree = tree
	return true
}

// knownToOwn reports whether the cache shows that a tree belongs to the executor's journal.
func (e *executor) knownToOwn(tree collection.TreeID) bool {
	header := e.cache.Header(tree)
	return header != nil && !format.Leaves(&header.Entry, e.at.number)
}
