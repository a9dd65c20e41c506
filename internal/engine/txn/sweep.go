package txn

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/data/collection"
	"github.com/thunderdb/thunderdb/internal/vocab/claim"
	"github.com/thunderdb/thunderdb/internal/vocab/namespace"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

// A large collection can vanish without the executor: by SET, DEL, expiry, eviction or a flush. So
// the sweeper polls the keys that own trees, and frees the pages of those that are gone. That also
// makes deleting a collection of any size one small write.

const (
	sweepEvery = 250 * time.Millisecond
	sweepKeys  = 512 // per round
	sweepPages = 512 // per transaction
	sweepTrees = 64  // that are freed at once
	// foreignPolls allows for replicas that do not answer, or are behind.
	foreignPolls = 16
	// orphanedFor is how long a tree must be unreferenced. Until then, a slower clock may find its key live.
	orphanedFor = 2 * kv.MaxAhead
)

// sweeper knows all trees of its journal, and may know others. It is safe for concurrent use.
type sweeper struct {
	epoch uint64 // set by the takeover

	loaded atomic.Bool // trees includes those of earlier executors
	freed  atomic.Bool // pages were deleted since the last checkpoint

	mu      sync.Mutex // guards what follows
	trees   map[collection.TreeID]knownTree
	changes uint64 // counts the writes of headers
}

type knownTree struct {
	owner   []byte
	changed uint64 // sweeper.changes, when it last gained or lost a page
	polls   int    // unless it is 0, the tree is another journal's, and is dropped after so many polls without suspicion
}

// observe takes note of a committed page if it is a tree's header.
func (s *sweeper) observe(page *kv.Entry) {
	if tree := headerOf(page.Key); tree != 0 && !page.Deleted {
		h, _ := decodeHeader(page.Value) // sweepTree reports a damaged one
		s.set(tree, knownTree{owner: h.owner}, true)
	}
}

// learn is observe for a header that was only read.
func (s *sweeper) learn(page *kv.Entry) {
	if h, _ := decodeHeader(page.Value); !page.Deleted {
		tree := headerOf(page.Key)
		s.set(tree, knownTree{owner: bytes.Clone(h.owner)}, !bytes.Equal(s.owner(tree), h.owner))
	}
}

func (s *sweeper) forget(tree collection.TreeID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.trees, tree)
}

func (s *sweeper) set(tree collection.TreeID, t knownTree, replace bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.trees == nil {
		s.trees = map[collection.TreeID]knownTree{}
	}
	if old, known := s.trees[tree]; replace || !known || old.polls > 0 {
		s.changes++
		t.changed = s.changes
		s.trees[tree] = t
	}
}

// owner returns the key of a tree, or nil if that is not known.
func (s *sweeper) owner(tree collection.TreeID) []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.trees[tree].owner
}

// lastChange orders trees by when they last gained or lost a page.
func (s *sweeper) lastChange(tree collection.TreeID) uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.trees[tree].changed
}

// all returns the trees in random order.
func (s *sweeper) all() []collection.TreeID {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Keys(s.trees))
}

func (s *sweeper) any() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.trees) > 0 || !s.loaded.Load()
}

// sweep runs until ctx ends. Like any client, it changes data only through transactions.
func (e *executor) sweep(ctx context.Context) {
	s := &e.sweeper
	if !s.loaded.Load() {
		s.loaded.Store(e.loadTrees(ctx, skipOthers).finished)
	}
	suspects := map[collection.TreeID]time.Time{}
	tick := time.NewTicker(sweepEvery)
	defer tick.Stop()
	for todo := []collection.TreeID(nil); ; {
		select {
		case <-ctx.Done():
			return
		case need := <-e.room.short:
			e.makeRoom(ctx, need)
		case <-tick.C:
			if len(todo) == 0 {
				todo = s.all()
			}
			n := min(len(todo), sweepKeys)
			e.findSuspects(ctx, todo[:n], suspects)
			todo = todo[n:]
			e.freeSuspects(ctx, suspects)
		}
	}
}

// What loadTrees does with the trees of other journals.
const (
	skipOthers  = iota
	checkOthers // a late write may have restored one that its journal has freed
	keepOthers
)

// loadTrees adds the trees whose headers are stored.
func (e *executor) loadTrees(ctx context.Context, others int) scanResult {
	return e.l.scan(ctx, int(namespace.Internal), namespace.ClientKey(headerPrefix), true, func(headers []node.Listed) error {
		for i := range headers {
			stored := &headers[i]
			if h, _ := decodeHeader(stored.Value[min(seqBytes, len(stored.Value)):]); others != skipOthers || h.journal == e.at.number {
				t := knownTree{owner: bytes.Clone(h.owner)}
				if others == checkOthers && h.journal != e.at.number {
					t.polls = foreignPolls
				}
				e.sweeper.set(headerOf(stored.Key), t, false)
			}
		}
		return nil
	})
}

// findSuspects adds the trees that their keys do not refer to.
func (e *executor) findSuspects(ctx context.Context, trees []collection.TreeID, suspects map[collection.TreeID]time.Time) {
	trees = slices.DeleteFunc(trees, func(tree collection.TreeID) bool { return !suspects[tree].IsZero() })
	ownerless := e.askOwners(ctx, orphansMessage, trees, func(d *Decoder) { suspects[collection.TreeID(d.Uint())] = time.Now() })
	for _, tree := range ownerless {
		suspects[tree] = time.Now()
	}
	e.sweeper.mu.Lock()
	defer e.sweeper.mu.Unlock()
	for _, tree := range trees {
		switch t := e.sweeper.trees[tree]; {
		case t.polls == 0 || !suspects[tree].IsZero():
		case t.polls == 1:
			delete(e.sweeper.trees, tree)
		default:
			t.polls--
			e.sweeper.trees[tree] = t
		}
	}
}

// askOwners sends each tree and its key to one replica of the key, and calls read for each item of the
// answers. These are only hints, but a normal read would count as an access and so keep the key from
// being evicted. It returns the trees that have no key.
func (e *executor) askOwners(ctx context.Context, message byte, trees []collection.TreeID, read func(*Decoder)) (ownerless []collection.TreeID) {
	up, questions := e.l.node.Members(), map[string]Encoder{}
	for _, tree := range trees {
		e.sweeper.mu.Lock()
		t, known := e.sweeper.trees[tree]
		e.sweeper.mu.Unlock()
		if !known {
			continue
		}
		replicas := slices.DeleteFunc(e.l.node.Replicas(t.owner), func(name string) bool { return !slices.Contains(up, name) })
		if len(t.owner) == 0 {
			ownerless = append(ownerless, tree)
		} else if len(replicas) > 0 {
			name := replicas[rand.IntN(len(replicas))]
			question := questions[name]
			question.Uint(uint64(tree))
			question.Bytes(t.owner)
			questions[name] = question
		}
	}
	for name, question := range questions {
		for d := e.l.ask(ctx, name, false, append([]byte{message}, question...)); d.More(); {
			read(d)
		}
	}
	return ownerless
}

// findOrphans answers an orphansMessage from this node's store.
func (l *Layer) findOrphans(ctx context.Context, d *Decoder) (orphans Encoder) {
	for d.More() {
		tree, owner := d.Uint(), d.Bytes()
		e, err := l.node.Peek(ctx, owner)
		if err != nil && !errors.Is(err, kv.ErrNotFound) {
			break
		}
		if c, claimed := claim.Parse(&e); claimed {
			e = c.Entry // at most a write-back behind
		}
		if claim.Unwrap(&e); err != nil || !e.Live(l.node.Now()) || collection.TreeOf(&e) != collection.TreeID(tree) {
			orphans.Uint(tree)
		}
	}
	return orphans
}

// freeSuspects frees the trees that are still unreferenced after orphanedFor.
func (e *executor) freeSuspects(ctx context.Context, suspects map[collection.TreeID]time.Time) {
	var due []collection.TreeID
	for tree, since := range suspects {
		if time.Since(since) >= orphanedFor {
			due = append(due, tree)
			delete(suspects, tree) // after an error, the next poll finds it again
		}
	}
	for part := range slices.Chunk(due, sweepTrees) {
		var freeing sync.WaitGroup
		for _, tree := range part {
			freeing.Go(func() { e.free(ctx, tree, true) })
		}
		freeing.Wait()
	}
}

// The answers of sweepTree.
const (
	treeKept = iota
	treeShrunk
	treeGone
)

// free deletes the pages of a tree unless its key refers to it, and reports whether the tree is gone.
func (e *executor) free(ctx context.Context, tree collection.TreeID, paced bool) bool {
	for purged := false; ; {
		e.l.cfg.Step(StepSweep)
		began := time.Now()
		answer, err := e.do(ctx, sweepProgram, e.treeArg(tree))
		if errors.Is(err, kv.ErrFull) && !purged {
			purged = true
			e.purge(ctx, tree)
			continue
		}
		state := Decode(answer).Uint()
		if err != nil || state == treeKept {
			return false
		}
		if e.sweeper.freed.Store(true); state == treeGone {
			e.sweeper.forget(tree)
			return true
		}
		if paced && len(e.room.short) == 0 {
			sleep.For(ctx, 4*time.Since(began)) // leaves most of the time to clients
		}
	}
}

// purge deletes the stored pages of an unreferenced tree directly, for stores that have no space left
// for the journal. Nothing reads such a tree again. Its header stays, so a later sweep also removes the
// pages that a write-back restores.
func (e *executor) purge(ctx context.Context, tree collection.TreeID) {
	answer, err := e.do(ctx, sweepProgram, e.treeArg(tree), nil)
	d := Decode(answer)
	if err != nil || d.Uint() != treeShrunk {
		return
	}
	for last := collection.PageID(d.Uint()); last > 0 && ctx.Err() == nil; {
		var ops []kv.Op
		for ; last > 0 && len(ops) < sweepPages; last-- {
			ops = append(ops, writeBackOp(&slot{page: true, seq: math.MaxUint64, entry: kv.Entry{Key: pageKey(nil, tree, last), Deleted: true}}))
		}
		e.l.doAll(ctx, ops) // after an error, the next poll finds the tree again
	}
}

// treeArg returns the first argument of a program on a tree: the tree, and the journal that asks unless that is 0.
func (e *executor) treeArg(tree collection.TreeID) []byte {
	arg := binary.BigEndian.AppendUint64(nil, uint64(tree))
	if e.at.number != 0 {
		arg = append(arg, byte(e.at.number))
	}
	return arg
}

func decodeTreeArg(args [][]byte) (tree collection.TreeID, asker claim.Journal, err error) {
	if len(args) == 0 || len(args[0]) < 8 {
		return 0, 0, errMalformed
	}
	return collection.TreeID(binary.BigEndian.Uint64(args[0])), Decode(args[0][8:]).journal(), nil
}

// sweepTree deletes some pages of a tree, unless its key refers to it or a snapshot is open. With a
// second argument it deletes none, and follows treeShrunk with the number of the last page.
func sweepTree(tx *Tx, args [][]byte) ([]byte, error) {
	tree, asker, err := decodeTreeArg(args)
	if err != nil {
		return nil, err
	}
	if len(tx.b.e.snapshots) > 0 {
		return []byte{treeKept}, nil
	}
	p := (*pages)(tx)
	if e := p.read(tree, 0); e == nil || e.Deleted {
		if foreign, ok := errors.AsType[*foreignError](tx.err); ok && asker == tx.w.journal {
			if h, _ := decodeHeader(foreign.header.Value); foreign.header.Deleted || !bytes.Equal(h.owner, tx.b.e.sweeper.owner(tree)) {
				tx.err = nil // another journal has freed or renamed it
			}
		}
		return []byte{treeGone}, nil
	}
	h, err := p.header(tree)
	if err != nil {
		return nil, err
	}
	if len(h.owner) > 0 && collection.TreeOf(tx.Entry(h.owner)) == tree {
		return []byte{treeKept}, nil
	}
	if len(args) > 1 {
		answer := Encoder{treeShrunk}
		answer.Uint(uint64(h.last))
		return answer, nil
	}
	for n := 0; n < sweepPages && h.last > 0; n, h.last = n+1, h.last-1 {
		p.set(tree, h.last, nil)
	}
	if h.last > 0 {
		p.set(tree, 0, h.encode())
		return []byte{treeShrunk}, nil
	}
	p.set(tree, 0, nil)
	return []byte{treeGone}, nil
}
