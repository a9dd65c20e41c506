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

// ErrBusy is returned by [Trees.Rebuild] if the partition was written to during every attempt. The digest is
// left as it was.
var ErrBusy = errors.New("the partition is being written to")

// Trees maintains the digest of each partition of a store incrementally. It is safe for concurrent use, and
// only Rebuild and RebuildEmpty block.
//
// A writer must enclose each change in Begin and End. In between, and before acknowledging the change, it must
// call Update for each changed entry. If the outcome is unknown because the store failed partway, it must call
// Forget instead.
type Trees struct {
	trees []tree
	now   func() int64 // Unix milliseconds
}

// tree is the digest state of one partition. It needs no lock, because the checksums change only by atomic
// additions, which commute.
type tree struct {
	// changes counts the changes in progress in its low 24 bits, and all changes ever begun in the other bits.
	// If two loads are equal and show no change in progress, the partition did not change between them.
	changes atomic.Uint64
	// Forget increments invalidations. A successful Rebuild sets built to one more than the value that
	// invalidations had when it began. So the digest is valid if built == invalidations+1.
	invalidations, built atomic.Uint64
	sums                 [Buckets]atomic.Uint64
	// early is set while the checksums include prematurely expired entries; see endedEarly. Update cannot tell
	// which share such an entry contributed, so it invalidates the digest.
	early atomic.Bool
}

// The bit layout of tree.changes.
const (
	inProgressMask = 1<<24 - 1 // mask for the number of changes in progress
	oneInProgress  = 1
	oneMoreBegun   = 1 << 24
)

// NewTrees returns digests for a store with the given number of partitions. Each is unknown until
// [Trees.Rebuild] computes it. now returns the time used for expiry, in Unix milliseconds.
func NewTrees(partitions int, now func() int64) *Trees {
	return &Trees{trees: make([]tree, partitions), now: now}
}

// Begin marks the start of a change to a partition. It must be paired with End.
func (t *Trees) Begin(partition int) {
	t.trees[partition].changes.Add(oneMoreBegun + oneInProgress)
}

// End marks the end of a change that was started with Begin.
func (t *Trees) End(partition int) { t.trees[partition].end() }

func (t *tree) end() { t.changes.Add(^uint64(oneInProgress - 1)) }

// Update adjusts a partition's digest after key has changed. was is the key's previous version and held its
// current one. The zero Version means that there is no entry.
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

// Forget invalidates a partition's digest. It stays unknown until a Rebuild that starts after this call
// succeeds.
func (t *Trees) Forget(partition int) { t.trees[partition].invalidations.Add(1) }

// Known reports whether the partition has a valid digest.
func (t *Trees) Known(partition int) bool { return t.trees[partition].known() }

func (t *tree) known() bool { return t.built.Load() == t.invalidations.Load()+1 }

// Digest returns a partition's digest, or [Unknown] if it has no valid one. The result reflects every change
// for which End has been called.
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

// Rebuild recomputes a partition's digest. scan must call visit for each entry of the partition, until visit
// returns false. The result is used only if the partition did not change during the scan; otherwise Rebuild
// retries a few times, and then returns an error that wraps ErrBusy. It also returns errors from ctx and scan.
// On error, the digest is left as it was.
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

// RebuildEmpty sets the digests of all empty partitions among those given in one pass, if the store is a
// [kv.Surveyor]. It returns the remaining partitions, each of which needs a [Trees.Rebuild].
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
		if !occupied[p] && !attempts[i].commit(&[Buckets]uint64{}) {
			rest = append(rest, p)
		}
	}
	return rest, nil
}

// rebuild scans the partition once, and reports whether it could update the digest.
func (t *tree) rebuild(ctx context.Context, now int64, scan func(visit func(*kv.Entry) bool) error) (bool, error) {
	a := t.attempt()
	if !a.undisturbed() {
		return false, nil
	}
	var found [Buckets]uint64
	err := scan(func(e *kv.Entry) bool {
		hash := xxhash.Sum64(e.Key)
		version := e.Version
		if endedEarly(e, now) {
			version.Node = ^version.Node
			a.early = true
		}
		found[derived.BucketOf(hash)] += derived.DigestShare(hash, version)
		return ctx.Err() == nil && a.undisturbed()
	})
	if err := cmp.Or(ctx.Err(), err); err != nil {
		return false, err
	}
	return a.commit(&found), nil
}

// attempt is a snapshot of a tree at the start of a rebuild, used to detect concurrent changes.
type attempt struct {
	tree                   *tree
	changes, invalidations uint64
	held                   [Buckets]uint64
	early                  bool // whether the scan found a prematurely expired entry
}

func (t *tree) attempt() attempt {
	a := attempt{tree: t, changes: t.changes.Load(), invalidations: t.invalidations.Load()}
	for i := range a.held {
		a.held[i] = t.sums[i].Load()
	}
	return a
}

// undisturbed reports whether no change has overlapped with the attempt so far.
func (a *attempt) undisturbed() bool {
	return a.changes&inProgressMask == 0 && a.tree.changes.Load() == a.changes
}

// commit replaces the tree's checksums with found. It returns false instead if a change overlapped with the
// attempt.
func (a *attempt) commit(found *[Buckets]uint64) bool {
	if a.early {
		a.tree.early.Store(true) // This must be set before an Update can see the new checksums.
	}
	// Register the correction as a change, so that a concurrent Rebuild cannot use half-corrected checksums.
	// Adding the difference preserves any updates that start meanwhile.
	if a.changes&inProgressMask != 0 || !a.tree.changes.CompareAndSwap(a.changes, a.changes+oneMoreBegun+oneInProgress) {
		return false
	}
	defer a.tree.end()
	for i := range found {
		a.tree.sums[i].Add(found[i] - a.held[i])
	}
	a.tree.early.Store(a.early)
	a.tree.built.Store(a.invalidations + 1)
	return true
}
