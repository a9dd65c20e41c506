// Package sweep frees space beside an executor: the pages of collections that are gone, cold collections in a
// cache, and what failed executors have left behind. Like any client, it changes live data only through transactions.
//
// A large collection can vanish without the executor: by SET, DEL, expiry, eviction or a flush. So a sweeper polls
// the keys that own trees, and frees the pages of those that are gone. That also makes deleting a collection of
// any size one small write.
package sweep

import (
	"bytes"
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/base/task"
	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/ring"
	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/journal"
	"github.com/thunderdb/thunderdb/txn/origin"
	"github.com/thunderdb/thunderdb/txn/storage"
)

const (
	// A sweeper polls keysPerPoll keys every pollEvery.
	pollEvery   = 250 * time.Millisecond
	keysPerPoll = 512
	// treesAtOnce is how many trees are freed concurrently.
	treesAtOnce = 64
	// orphanedFor is how long a tree must be unreferenced. Until then, a slower clock may find its key live.
	orphanedFor = 2 * kv.MaxAhead
)

// Node knows the cluster.
type Node interface {
	// Ring returns nil if the node has none.
	Ring() *ring.Ring
	Members() []string
	Replicas(key []byte) []string
	// Evicted reports that a key was evicted.
	Evicted(key []byte)
}

// Config describes a Sweeper.
type Config struct {
	Journal claim.Journal
	Node    Node
	Store   *storage.Store
	Members *storage.Sender
	Client  *origin.Client
	Space   *journal.SpaceEstimate
}

// Sweeper works for one executor. It is safe for concurrent use.
type Sweeper struct {
	Trees     Trees
	Leftovers Leftovers

	cfg Config
	// epoch is the executor's, and inherited has the segments that its first head referred to.
	epoch     uint64
	inherited []format.Span
	// freed is set if pages were deleted since the last call of PagesFreed.
	freed atomic.Bool
	// surveyed is when Sweep last loaded the trees of other journals.
	surveyed time.Time
	// freeing is set by Sweep.
	freeing *task.Task
}

// New returns a sweeper, which must be told about the takeover before it runs.
func New(cfg Config) *Sweeper { return &Sweeper{cfg: cfg} }

// TakeOver records the head after the executor's fence.
func (s *Sweeper) TakeOver(h *format.Head) {
	s.epoch = h.Epoch
	s.inherited = slices.Clone(h.Spans)
	s.Trees.loaded.Store(!h.Trees)
}

// PagesFreed reports whether pages were deleted since its last call.
func (s *Sweeper) PagesFreed() bool { return s.freed.Swap(false) }

// do runs a program, starting at the sweeper's journal.
func (s *Sweeper) do(ctx context.Context, program string, args ...[]byte) ([]byte, error) {
	return s.cfg.Client.At(s.cfg.Journal).Do(ctx, origin.Request{Program: program, Args: args})
}

// suspects has the time since which each tree has seemed unreferenced.
type suspects map[collection.TreeID]time.Time

// Sweep frees unreferenced trees, and evicts on demand, until ctx ends.
func (s *Sweeper) Sweep(ctx context.Context) {
	s.freeing = task.New(ctx, nil, task.Spec{Name: "freeing deleted collections", Impact: task.Warns, PerItem: true})
	if !s.Trees.loaded.Load() {
		scan := s.loadTrees(ctx, skipOthers)
		s.Trees.loaded.Store(scan.Finished)
	}
	suspected := suspects{}
	var unpolled []collection.TreeID
	tick := time.NewTimer(sleep.Aligned(pollEvery))
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case need := <-s.cfg.Space.Short():
			s.makeSpace(ctx, need)
		case <-tick.C:
			tick.Reset(sleep.Aligned(pollEvery))
			if len(unpolled) == 0 {
				unpolled = s.Trees.all()
			}
			n := min(len(unpolled), keysPerPoll)
			s.poll(ctx, unpolled[:n], suspected)
			unpolled = unpolled[n:]
			s.freeSuspects(ctx, suspected)
		}
	}
}

// foreignPolicy says what loadTrees does with the trees of other journals.
type foreignPolicy uint8

const (
	skipOthers foreignPolicy = iota
	// checkOthers polls them for a while, because a late write may have restored one that its journal has freed.
	checkOthers
	keepOthers
)

// loadTrees adds the trees whose headers are stored.
func (s *Sweeper) loadTrees(ctx context.Context, policy foreignPolicy) storage.ScanResult {
	return s.cfg.Store.Scan(ctx, storage.InternalKeys(format.HeaderPrefix, true), func(headers []node.Listed) error {
		for i := range headers {
			_, value, _ := format.SplitStoredPage(headers[i].Value)
			h, _ := format.DecodeTreeHeader(value)
			foreign := h.Journal != s.cfg.Journal
			if foreign && policy == skipOthers {
				continue
			}
			k := knownTree{owner: bytes.Clone(h.Owner)}
			if foreign && policy == checkOthers {
				k.polls = foreignPolls
			}
			s.Trees.set(format.HeaderOf(headers[i].Key), k, false)
		}
		return nil
	})
}

// poll adds to the suspects those trees that their keys do not refer to.
func (s *Sweeper) poll(ctx context.Context, trees []collection.TreeID, suspected suspects) {
	trees = slices.DeleteFunc(trees, func(tree collection.TreeID) bool { return !suspected[tree].IsZero() })
	ownerless := s.askOwners(ctx, format.OrphansMessage, trees, func(d *format.Decoder) {
		suspected[collection.TreeID(d.Uint())] = time.Now()
	})
	for _, tree := range ownerless {
		suspected[tree] = time.Now()
	}
	for _, tree := range trees {
		if suspected[tree].IsZero() {
			s.Trees.polled(tree)
		}
	}
}

// askOwners sends each tree and its key to one replica of the key, and calls read for each item of the answers.
// It returns the trees that have no key.
func (s *Sweeper) askOwners(ctx context.Context, kind byte, trees []collection.TreeID, read func(*format.Decoder)) (ownerless []collection.TreeID) {
	up := s.cfg.Node.Members()
	questions := map[string]format.Encoder{}
	for _, tree := range trees {
		k, known := s.Trees.get(tree)
		if !known {
			continue
		}
		if len(k.owner) == 0 {
			ownerless = append(ownerless, tree)
			continue
		}
		replicas := slices.DeleteFunc(s.cfg.Node.Replicas(k.owner), func(name string) bool { return !slices.Contains(up, name) })
		if len(replicas) == 0 {
			continue
		}
		name := replicas[rand.IntN(len(replicas))]
		question := questions[name]
		question.Uint(uint64(tree))
		question.Bytes(k.owner)
		questions[name] = question
	}
	for name, question := range questions {
		answer := s.cfg.Members.AskInBackground(ctx, name, append([]byte{kind}, question...))
		for answer.More() {
			read(answer)
		}
	}
	return ownerless
}

// freeSuspects frees the trees that are still unreferenced after orphanedFor.
func (s *Sweeper) freeSuspects(ctx context.Context, suspected suspects) {
	var due []collection.TreeID
	for tree, since := range suspected {
		if time.Since(since) >= orphanedFor {
			due = append(due, tree)
			delete(suspected, tree) // after an error, the next poll finds it again
		}
	}
	for part := range slices.Chunk(due, treesAtOnce) {
		var freeing sync.WaitGroup
		for _, tree := range part {
			freeing.Go(func() { s.free(ctx, tree, true) })
		}
		freeing.Wait()
	}
}

// free deletes the pages of a tree unless its key refers to it, and reports whether the tree is gone. With paced,
// it leaves most of the executor's time to clients, unless those are waiting for space.
func (s *Sweeper) free(ctx context.Context, tree collection.TreeID, paced bool) bool {
	purged := false
	for {
		s.cfg.Store.Before(storage.StepSweep)
		began := time.Now()
		answer, err := s.do(ctx, format.SweepProgram, treeArg(tree, s.cfg.Journal))
		if errors.Is(err, kv.ErrFull) && !purged {
			purged = true
			s.purge(ctx, tree)
			continue
		}
		s.freeing.Report(err)
		state := format.Decode(answer).Uint()
		if err != nil || state == TreeKept {
			return false
		}
		s.freed.Store(true)
		if state == TreeGone {
			s.Trees.forget(tree)
			return true
		}
		if paced && len(s.cfg.Space.Short()) == 0 {
			sleep.For(ctx, 4*time.Since(began))
		}
	}
}

// purge deletes the stored pages of an unreferenced tree directly, for stores that have no space left for the
// journal. Nothing reads such a tree again. Its header stays, so a later sweep also removes the pages that a
// write-back restores.
func (s *Sweeper) purge(ctx context.Context, tree collection.TreeID) {
	answer, err := s.do(ctx, format.SweepProgram, treeArg(tree, s.cfg.Journal), nil)
	d := format.Decode(answer)
	if err != nil || d.Uint() != TreeShrunk {
		return
	}
	for last := collection.PageID(d.Uint()); last > 0 && ctx.Err() == nil; {
		var ops []kv.Op
		for ; last > 0 && len(ops) < PagesAtOnce; last-- {
			deleted := &kv.Entry{Key: format.PageKey(nil, tree, last), Deleted: true}
			ops = append(ops, storage.PageOp(deleted, math.MaxUint64))
		}
		s.cfg.Store.DoAll(ctx, ops) // after an error, the next poll finds the tree again
	}
}
