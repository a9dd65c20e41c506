package sweep

import (
	"bytes"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn/format"
)

// foreignPolls is how often another journal's tree is polled. It allows for replicas that do not answer, or are behind.
const foreignPolls = 16

// Trees has all trees of a journal, and may have others. It is safe for concurrent use.
type Trees struct {
	// loaded is set once known includes the trees of earlier executors.
	loaded atomic.Bool

	mu    sync.Mutex // guards what follows
	known map[collection.TreeID]knownTree
	// changes counts the writes of headers.
	changes uint64
}

type knownTree struct {
	owner []byte
	// changed is Trees.changes when the tree last gained or lost a page.
	changed uint64
	// polls is 0 unless the tree is another journal's. It is forgotten after so many more polls without suspicion.
	polls int
	// arriving is set from the request for a handoff until the journal has read the header as its own.
	arriving bool
}

// Committed takes note of a committed page if that is a tree's header.
func (t *Trees) Committed(page *kv.Entry) {
	if tree := format.HeaderOf(page.Key); tree != 0 && !page.Deleted {
		h, _ := format.DecodeTreeHeader(page.Value) // the sweep reports a damaged one
		t.set(tree, knownTree{owner: h.Owner}, true)
	}
}

// Read takes note of a header that was read.
func (t *Trees) Read(header *kv.Entry) {
	if header.Deleted {
		return
	}
	tree := format.HeaderOf(header.Key)
	h, _ := format.DecodeTreeHeader(header.Value)
	renamed := !bytes.Equal(t.Owner(tree), h.Owner)
	t.set(tree, knownTree{owner: bytes.Clone(h.Owner)}, renamed || t.IsArriving(tree))
}

// Arriving takes note of a tree that another journal was asked for. It may arrive after its request has ended.
func (t *Trees) Arriving(header *kv.Entry) {
	h, _ := format.DecodeTreeHeader(header.Value)
	t.set(format.HeaderOf(header.Key), knownTree{owner: bytes.Clone(h.Owner), arriving: true}, true)
}

// IsArriving reports whether a tree may become the journal's without further notice.
func (t *Trees) IsArriving(tree collection.TreeID) bool {
	k, _ := t.get(tree)
	return k.arriving
}

// AnyArriving reports whether [Trees.IsArriving] holds for some tree.
func (t *Trees) AnyArriving() bool { return slices.ContainsFunc(t.all(), t.IsArriving) }

// Left takes note of a tree that was handed off. It is polled a while longer, because the write-back of a replay
// may have restored a tree that the receiver has freed.
func (t *Trees) Left(tree collection.TreeID) {
	t.set(tree, knownTree{owner: t.Owner(tree), polls: foreignPolls}, true)
}

// set adds a tree. It replaces what is known of one of the journal's own only with replace.
func (t *Trees) set(tree collection.TreeID, k knownTree, replace bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.known == nil {
		t.known = map[collection.TreeID]knownTree{}
	}
	if old, known := t.known[tree]; replace || !known || old.polls > 0 {
		t.changes++
		k.changed = t.changes
		t.known[tree] = k
	}
}

func (t *Trees) get(tree collection.TreeID) (k knownTree, known bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	k, known = t.known[tree]
	return k, known
}

func (t *Trees) forget(tree collection.TreeID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.known, tree)
}

// polled counts a poll of a tree that has raised no suspicion.
func (t *Trees) polled(tree collection.TreeID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch k := t.known[tree]; k.polls {
	case 0:
	case 1:
		delete(t.known, tree)
	default:
		k.polls--
		t.known[tree] = k
	}
}

// Owner returns the key of a tree, or nil if that is not known.
func (t *Trees) Owner(tree collection.TreeID) []byte {
	k, _ := t.get(tree)
	return k.owner
}

// lastChange orders trees by when they last gained or lost a page.
func (t *Trees) lastChange(tree collection.TreeID) uint64 {
	k, _ := t.get(tree)
	return k.changed
}

// all returns the trees in random order.
func (t *Trees) all() []collection.TreeID {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Collect(maps.Keys(t.known))
}

// Any reports whether the journal may have trees.
func (t *Trees) Any() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.known) > 0 || !t.loaded.Load()
}
