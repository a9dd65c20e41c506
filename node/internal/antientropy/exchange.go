package antientropy

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/vocab/damage"
	"github.com/thunderdb/thunderdb/node/internal/recent"
)

// An exchange works as follows:
//
//   - Digests are compared first, for many partitions per call. Equal partitions need no further work.
//   - Recent entries come next, if both replicas can find them. A bucket is done if they account for its
//     difference; see node/internal/recent.
//   - If a partition still differs, both replicas list it without values, and the listings are merged by key.
//     If one side is empty, the other includes the values in its listing.
//   - Entries are fetched and applied in batches that may span partitions, so that small partitions do not cost
//     an fsync each.
//   - A failed partition does not stop the others. Several consecutive failures suggest that a replica is down,
//     and abort the exchange. A replica that only rejects writes is still used as a source, and a full one is
//     still sent tombstones.
//   - Memory use is limited to one page of each listing and one batch in each direction.
const (
	digestsAtOnce = 512
	maxFailures   = 3  // consecutive failures before giving up
	maxWalked     = 64 // partitions compared before an incomplete batch is flushed
	maxErrors     = 8  // errors returned in full; the rest are only counted
)

// Pull copies missing and newer entries of the given partitions from src to dst. The error joins the errors of
// the failed partitions, each of which names the partition and the replica. Entries copied before a failure
// stay in place, and are counted in the result.
func Pull(ctx context.Context, dst, src Replica, partitions []int, opts Options) (Moved, error) {
	x := newExchange(dst, src, opts)
	return x.run(ctx, partitions)
}

// Exchange copies missing and newer entries of the given partitions in both directions, using a single
// comparison. It reports results and errors as [Pull] does.
func Exchange(ctx context.Context, a, b Replica, partitions []int, opts Options) (Moved, error) {
	return newTwoWayExchange(a, b, opts).run(ctx, partitions)
}

// exchange holds the state of one call of Pull or Exchange.
type exchange struct {
	opts    Options
	a, b    Replica
	toA     *stream
	toB     *stream // nil in a Pull
	moved   Moved
	changed map[int]bool
	undone  map[int]bool // partitions that failed, or have a refused entry
	walked  []int        // compared partitions whose entries may still be buffered in a stream
	errs    []error
	more    int // number of errors beyond maxErrors
	failing int // number of consecutive failed comparisons

	pair       *recent.Pair // It is nil if the replicas cannot compare recent entries.
	onCompared func()       // It is nil, or called once for each partition that was compared.

	// refusedDeletions holds the keys in moved.Refused whose entries are tombstones.
	refusedDeletions [][]byte
}

func newTwoWayExchange(a, b Replica, opts Options) *exchange {
	x := newExchange(a, b, opts)
	x.toB = newStream(x, a, b)
	return x
}

func newExchange(a, b Replica, opts Options) *exchange {
	x := &exchange{opts: opts, a: a, b: b, changed: map[int]bool{}, undone: map[int]bool{}}
	x.toA = newStream(x, b, a)
	return x
}

func (x *exchange) run(ctx context.Context, partitions []int) (Moved, error) {
	for chunk := range slices.Chunk(partitions, digestsAtOnce) {
		x.compare(ctx, chunk)
		x.settle(ctx)
		if x.mustStop(ctx) {
			break
		}
	}
	if err := ctx.Err(); err != nil && !errors.Is(errors.Join(x.errs...), err) {
		x.errs = append(x.errs, err)
	}
	if x.more > 0 {
		x.errs = append(x.errs, fmt.Errorf("%d more errors", x.more))
	}
	x.moved.Changed = slices.Sorted(maps.Keys(x.changed))
	return x.moved, errors.Join(x.errs...)
}

// compare fetches both replicas' digests for a chunk of partitions, and repairs the partitions that differ.
func (x *exchange) compare(ctx context.Context, chunk []int) {
	var ofB []Digest
	ofA, err := digests(ctx, x.a, chunk)
	if err == nil {
		ofB, err = digests(ctx, x.b, chunk)
	}
	if err != nil {
		x.failing++
		x.fail(err, chunk...)
		return
	}
	timelimit.Heartbeat(ctx)
	var differences []*difference
	for i, p := range chunk {
		if ofA[i].Alike(&ofB[i]) {
			x.moved.Done = append(x.moved.Done, p)
			x.countCompared()
			continue
		}
		open := recent.Difference{Partition: p, Buckets: differing(&ofA[i], &ofB[i])}
		differences = append(differences, &difference{Difference: open, ofA: &ofA[i], ofB: &ofB[i]})
	}
	x.pair = recent.NewPair(recent.SideOf(x.a), recent.SideOf(x.b))
	x.exchangeRecent(ctx, differences...)
	takesTurns := x.pair != nil && x.toB != nil
	for _, d := range differences {
		switch {
		case x.mustStop(ctx):
			return
		case d.Buckets == 0:
		case takesTurns && d.explicable() && x.pair.Large(d.Partition):
			x.walkInTurn(ctx, d)
		default:
			x.walkOne(ctx, d)
		}
	}
}

// walkOne compares one partition entry by entry, and records its success or failure.
func (x *exchange) walkOne(ctx context.Context, d *difference) {
	switch err := x.walk(ctx, d); {
	case errors.Is(err, damage.ErrPartition): // The replica has answered, and may read the next partition.
		x.fail(err, d.Partition)
	case err != nil:
		x.failing++
		x.fail(err, d.Partition)
	default:
		x.finish(ctx, d.Partition)
	}
}

// finish records that a partition has been compared, and all its differences are queued for copying.
func (x *exchange) finish(ctx context.Context, partition int) {
	x.failing = 0
	x.walked = append(x.walked, partition)
	if len(x.walked) >= maxWalked || (x.toA.idle() && x.toB.idle()) {
		x.settle(ctx)
	}
	x.countCompared()
}

func (x *exchange) countCompared() {
	if x.onCompared != nil {
		x.onCompared()
	}
}

func digests(ctx context.Context, r Replica, partitions []int) ([]Digest, error) {
	found, err := r.Digests(ctx, partitions)
	if err == nil && len(found) != len(partitions) {
		err = fmt.Errorf("got %d digests for %d partitions", len(found), len(partitions))
	}
	if err != nil {
		return nil, fmt.Errorf("digests of partition %d and %d more of %s: %w",
			partitions[0], len(partitions)-1, r.Name(), err)
	}
	return found, nil
}

// settle flushes both streams. It then marks the compared partitions as done, except those with entries that
// could not be copied.
func (x *exchange) settle(ctx context.Context) {
	x.toA.flush(ctx)
	x.toB.flush(ctx)
	for _, p := range x.walked {
		if !x.undone[p] {
			x.moved.Done = append(x.moved.Done, p)
		}
	}
	x.walked = x.walked[:0]
}

// fail records err, and marks the partitions as not done.
func (x *exchange) fail(err error, partitions ...int) {
	for _, p := range partitions {
		x.undone[p] = true
	}
	if len(x.errs) < maxErrors {
		x.errs = append(x.errs, err)
	} else {
		x.more++
	}
}

// mustStop reports whether the exchange must be aborted, because of repeated failures or because ctx is done.
func (x *exchange) mustStop(ctx context.Context) bool {
	bothClosed := x.toA.closed() && x.toB.closed()
	return x.failing >= maxFailures || bothClosed || ctx.Err() != nil
}

// abandon marks a partly compared partition as not done. It returns only the error of ctx, because any other
// cause has already been recorded.
func (x *exchange) abandon(ctx context.Context, partition int) error {
	x.undone[partition] = true
	return ctx.Err()
}
