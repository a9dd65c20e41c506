package txn

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/claim"
	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/namespace"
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
	// orphanedFor is how long a tree must be unreferenced. Until then, a slower clock may find its key live.
	orphanedFor = 2 * kv.MaxAhead
)

// sweeper knows all trees. It is safe for concurrent use.
type sweeper struct {
	epoch uint64 // set by the takeover

	loaded atomic.Bool // trees includes those of earlier executors
	freed  atomic.Bool // pages were deleted since the last checkpoint

	mu    sync.Mutex                   // guards trees
	trees map[collection.TreeID][]byte // the owners
}

// observe takes note of a committed page if it is a tree's header.
func (s *sweeper) observe(page *kv.Entry) {
	if tree := headerOf(page.Key); tree != 0 && !page.Deleted {
		h, _ := decodeHeader(page.Value) // sweepTree reports a damaged one
		s.set(tree, h.owner, true)
	}
}

func (s *sweeper) set(tree collection.TreeID, owner []byte, replace bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.trees == nil {
		s.trees = map[collection.TreeID][]byte{}
	}
	if _, known := s.trees[tree]; replace || !known {
		s.trees[tree] = owner
	}
}

// owner returns the key of a tree, or nil if that is not known.
func (s *sweeper) owner(tree collection.TreeID) []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.trees[tree]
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
		s.loaded.Store(e.loadTrees(ctx))
	}
	suspects := map[collection.TreeID]time.Time{}
	for todo := []collection.TreeID(nil); pause(ctx, sweepEvery); {
		if len(todo) == 0 {
			s.mu.Lock()
			todo = slices.Collect(maps.Keys(s.trees))
			s.mu.Unlock()
		}
		n := min(len(todo), sweepKeys)
		e.findSuspects(ctx, todo[:n], suspects)
		todo = todo[n:]
		e.freeSuspects(ctx, suspects)
	}
}

// loadTrees adds the trees whose headers are stored, and reports whether it has finished.
func (e *executor) loadTrees(ctx context.Context) bool {
	return e.l.scan(ctx, int(namespace.Internal), namespace.ClientKey(headerPrefix), true, func(headers []node.Listed) error {
		for i := range headers {
			stored := &headers[i]
			h, _ := decodeHeader(stored.Value[min(seqBytes, len(stored.Value)):])
			e.sweeper.set(headerOf(stored.Key), bytes.Clone(h.owner), false)
		}
		return nil
	})
}

// findSuspects adds the trees that their keys do not refer to. It asks any one replica, because that is
// only a hint, and a normal read would count as an access and so keep the key from being evicted.
func (e *executor) findSuspects(ctx context.Context, trees []collection.TreeID, suspects map[collection.TreeID]time.Time) {
	up, questions := e.l.node.Members(), map[string]Encoder{}
	for _, tree := range trees {
		e.sweeper.mu.Lock()
		owner, known := e.sweeper.trees[tree]
		e.sweeper.mu.Unlock()
		if !known || !suspects[tree].IsZero() {
			continue
		}
		replicas := slices.DeleteFunc(e.l.node.Replicas(owner), func(name string) bool { return !slices.Contains(up, name) })
		if len(owner) == 0 {
			suspects[tree] = time.Now()
		} else if len(replicas) > 0 {
			name := replicas[rand.IntN(len(replicas))]
			question := questions[name]
			question.Uint(uint64(tree))
			question.Bytes(owner)
			questions[name] = question
		}
	}
	for name, question := range questions {
		for d := e.l.ask(ctx, name, false, append([]byte{orphansMessage}, question...)); d.More(); {
			suspects[collection.TreeID(d.Uint())] = time.Now()
		}
	}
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
	const atOnce = 64
	var due []collection.TreeID
	for tree, since := range suspects {
		if time.Since(since) >= orphanedFor {
			due = append(due, tree)
			delete(suspects, tree) // after an error, the next poll finds it again
		}
	}
	for part := range slices.Chunk(due, atOnce) {
		var freeing sync.WaitGroup
		for _, tree := range part {
			freeing.Go(func() { e.free(ctx, tree) })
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

func (e *executor) free(ctx context.Context, tree collection.TreeID) {
	for {
		e.l.cfg.Step(StepSweep)
		began := time.Now()
		answer, err := e.l.Do(ctx, Request{Program: sweepProgram, Args: [][]byte{binary.BigEndian.AppendUint64(nil, uint64(tree))}})
		state := Decode(answer).Uint()
		if err != nil || state == treeKept {
			return
		}
		if e.sweeper.freed.Store(true); state == treeGone {
			e.sweeper.mu.Lock()
			delete(e.sweeper.trees, tree)
			e.sweeper.mu.Unlock()
			return
		}
		pause(ctx, 4*time.Since(began)) // leaves most of the time to clients
	}
}

// sweepTree deletes some pages of a tree, unless its key refers to it or a snapshot is open.
func sweepTree(tx *Tx, args [][]byte) ([]byte, error) {
	if len(args) != 1 || len(args[0]) != 8 {
		return nil, errMalformed
	}
	if len(tx.b.e.snapshots) > 0 {
		return []byte{treeKept}, nil
	}
	p, tree := (*pages)(tx), collection.TreeID(binary.BigEndian.Uint64(args[0]))
	if e := p.read(tree, 0); e == nil || e.Deleted {
		return []byte{treeGone}, nil
	}
	h, err := p.header(tree)
	if err != nil {
		return nil, err
	}
	if len(h.owner) > 0 && collection.TreeOf(tx.Entry(h.owner)) == tree {
		return []byte{treeKept}, nil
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
