package antientropy

import (
	"context"
	"errors"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/recent"
)

// errMustStop stops the search for recent differences. The exchange has recorded the cause.
var errMustStop = errors.New("the exchange cannot continue")

// difference describes a partition whose digests differ between the two replicas, or are unknown.
type difference struct {
	recent.Difference
	ofA, ofB *Digest
}

// explicable reports whether comparing only recent writes might resolve the difference. That requires both
// digests to be known and nonempty. An empty replica needs a full copy.
func (d *difference) explicable() bool {
	return d.ofA.Known() && d.ofB.Known() && !d.ofA.Empty() && !d.ofB.Empty()
}

// exchangeRecent tries to resolve differences by copying only recently written entries. It removes each bucket
// that it resolves from its difference.
func (x *exchange) exchangeRecent(ctx context.Context, differences ...*difference) {
	var open []*recent.Difference
	for _, d := range differences {
		if x.pair != nil && d.explicable() {
			open = append(open, &d.Difference)
		}
	}
	if len(open) == 0 {
		return
	}
	// The error can be ignored: the remaining buckets are compared in full, which reports any lasting fault.
	_ = x.pair.Explain(ctx, open, func(f recent.Finding) error {
		if err := x.merge(ctx, listed(f.Partition, f.A), listed(f.Partition, f.B)); err != nil {
			return err
		}
		if x.mustStop(ctx) {
			return errMustStop
		}
		if f.Last {
			x.finish(ctx, f.Partition)
		}
		return nil
	})
	x.settle(ctx) // Flush now, because the full comparisons that follow may take a long time.
}

// listed returns a cursor over entries that are sorted by key.
func listed(partition int, entries []kv.Entry) *cursor {
	return &cursor{partition: partition, only: recent.AllBuckets, page: entries, end: true}
}

// walkInTurn waits a limited time for other exchanges to finish with a large partition, and then compares it
// entry by entry if it still differs.
func (x *exchange) walkInTurn(ctx context.Context, d *difference) {
	release := x.pair.TakeTurn(ctx, d.Partition)
	defer release()
	x.exchangeRecent(ctx, d)
	if d.Buckets != 0 {
		x.walkOne(ctx, d)
		x.settle(ctx) // The next exchange must see the result.
	}
}
