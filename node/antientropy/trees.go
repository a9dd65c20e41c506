package antientropy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/kv"
)

// ErrBusy is returned by [Trees.Rebuild] where entries of the partition were
// applied during every attempt. What is known of the partition is as before.
var ErrBusy = errors.New("the partition is being written to")

// Trees keeps the digest of every partition of one store. All its methods are
// safe for concurrent use, and none but Rebuild waits.
//
// Whoever changes entries of a partition encloses each change in Begin and End,
// and in between tells each entry that it changed by Update, before anybody
// hears that the change was done. Where it cannot tell, because the store
// failed half way, it calls Forget instead.
type Trees struct {
	trees []tree
	now   func() int64 // Unix milliseconds
}

// tree is what is known of a partition. It has no lock: the sums change by
// addition only, so they are right whatever the order.
type tree struct {
	// changes counts in its lower bits the changes under way, and in its upper
	// ones all that ever began. Where both are the same at two moments and none
	// is under way, nothing happened in between.
	changes atomic.Uint64
	// The tree is known where built is one above doubts, which it becomes by a
	// Rebuild that saw that value of doubts when it began.
	doubts, built atomic.Uint64
	sums          [Buckets]atomic.Uint64
	// early is set while the sums have entries that were ended before their time,
	// of which Update cannot tell what they added.
	early atomic.Bool
}

// The parts of tree.changes.
const (
	underWay     = 1<<24 - 1 // the mask of the changes under way
	oneUnderWay  = 1
	oneMoreBegun = 1 << 24
)

// NewTrees returns trees for a store with this many partitions. None of them
// is known until Rebuild has summed it up. What has expired is judged by now.
func NewTrees(partitions int, now func() int64) *Trees {
	return &Trees{trees: make([]tree, partitions), now: now}
}

// Begin says that entries of a partition may change from now on, until End.
func (t *Trees) Begin(partition int) {
	t.trees[partition].changes.Add(oneMoreBegun + oneUnderWay)
}

// End says that a change that Begin announced is over.
func (t *Trees) End(partition int) { t.trees[partition].end() }

func (t *tree) end() { t.changes.Add(^uint64(oneUnderWay - 1)) }

// Update says that the store held version was of key, a key of the partition,
// and now holds version held. The zero Version stands for no entry.
func (t *Trees) Update(partition int, key []byte, was, held kv.Version) {
	if t.trees[partition].early.Load() {
		t.Forget(partition)
		return
	}
	if was == held {
		return
	}
	hash := xxhash.Sum64(key)
	t.trees[partition].sums[derived.BucketOf(hash)].Add(derived.DigestShare(hash, held) - derived.DigestShare(hash, was))
}

// Forget says that it is not known any more what the store holds of a
// partition. It stays unknown until a Rebuild that begins later.
func (t *Trees) Forget(partition int) { t.trees[partition].doubts.Add(1) }

// Known reports whether the partition has been summed up.
func (t *Trees) Known(partition int) bool { return t.trees[partition].known() }

func (t *tree) known() bool { return t.built.Load() == t.doubts.Load()+1 }

// Digest returns the digest of a partition, which is [Unknown] where it is not
// known. It takes in every change that has ended.
func (t *Trees) Digest(partition int) Digest {
	p := &t.trees[partition]
	if !p.known() {
		return Unknown()
	}
	var d Digest
	for i := range d.Buckets {
		d.Buckets[i] = p.sums[i].Load()
	}
	d.Root = sum(&d.Buckets)
	if !p.known() {
		return Unknown()
	}
	return d
}

// A Rebuild makes rebuildTries attempts. The pauses between them add up to 0.13 s.
const rebuildTries = 8

var rebuildBackoff = sleep.Backoff{First: time.Millisecond, Max: 64 * time.Millisecond}

// Rebuild sums up a partition anew from a scan of the store, which scan does:
// it calls visit for every entry of the partition until that returns false.
// Nothing is replaced but by the sums of a scan during which nothing changed.
// Its errors are ErrBusy, wrapped, ctx's error, and what scan returns. With any
// of them the partition is as known as it was.
func (t *Trees) Rebuild(
	ctx context.Context, partition int, scan func(visit func(*kv.Entry) bool) error,
) error {
	p := &t.trees[partition]
	for n := range rebuildBackoff.Attempts(ctx) {
		done, err := p.rebuild(ctx, t.now(), scan)
		if done || err != nil {
			return err
		}
		if n+1 == rebuildTries {
			return fmt.Errorf("compute the digest of partition %d: %w", partition, ErrBusy)
		}
	}
	return ctx.Err()
}

// RebuildEmpty sums up at once those of partitions that are empty, where the
// store is a [kv.Surveyor], and returns the others, which want a Rebuild each.
func (t *Trees) RebuildEmpty(ctx context.Context, store kv.Scanner, partitions []int) ([]int, error) {
	if _, ok := store.(kv.Surveyor); !ok {
		return partitions, nil
	}
	attempts := make([]attempt, len(partitions))
	for i, p := range partitions {
		attempts[i] = t.trees[p].attempt()
	}
	rest, err := kv.Occupied(ctx, store, partitions)
	if err != nil {
		return nil, err
	}
	occupied := make(map[int]bool, len(rest))
	for _, p := range rest {
		occupied[p] = true
	}
	for i, p := range partitions {
		if !occupied[p] && !attempts[i].succeed(&[Buckets]uint64{}) {
			rest = append(rest, p)
		}
	}
	return rest, nil
}

// rebuild makes one attempt, and reports whether it succeeded.
func (t *tree) rebuild(ctx context.Context, now int64, scan func(visit func(*kv.Entry) bool) error) (bool, error) {
	a := t.attempt()
	if !a.undisturbed() {
		return false, nil
	}
	var found [Buckets]uint64
	err := scan(func(e *kv.Entry) bool {
		hash, version := xxhash.Sum64(e.Key), e.Version
		if endedEarly(e, now) {
			version.Node, a.early = ^version.Node, true
		}
		found[derived.BucketOf(hash)] += derived.DigestShare(hash, version)
		return ctx.Err() == nil && a.undisturbed()
	})
	if err := cmp.Or(ctx.Err(), err); err != nil {
		return false, err
	}
	return a.succeed(&found), nil
}

// attempt is an attempt to sum up a partition: what was known of it when that
// began.
type attempt struct {
	tree            *tree
	changes, doubts uint64
	held            [Buckets]uint64
	early           bool // as in tree
}

func (t *tree) attempt() attempt {
	a := attempt{tree: t, changes: t.changes.Load(), doubts: t.doubts.Load()}
	for i := range a.held {
		a.held[i] = t.sums[i].Load()
	}
	return a
}

// undisturbed reports whether no change has been under way since it began.
func (a *attempt) undisturbed() bool {
	return a.changes&underWay == 0 && a.tree.changes.Load() == a.changes
}

// succeed replaces the sums by those of what was found, and reports whether it
// did: not where the attempt was disturbed.
func (a *attempt) succeed(found *[Buckets]uint64) bool {
	if a.early {
		a.tree.early.Store(true) // before a change counts on the sums
	}
	// The correction is a change like any other, so that no second Rebuild
	// mistakes half of it for what is held. Changes that begin meanwhile only add.
	if a.changes&underWay != 0 || !a.tree.changes.CompareAndSwap(a.changes, a.changes+oneMoreBegun+oneUnderWay) {
		return false
	}
	defer a.tree.end()
	for i := range found {
		a.tree.sums[i].Add(found[i] - a.held[i])
	}
	a.tree.early.Store(a.early)
	a.tree.built.Store(a.doubts + 1)
	return true
}
