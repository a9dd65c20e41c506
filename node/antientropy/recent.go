package antientropy

import (
	"context"
	"errors"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/recent"
)

// errHopeless stops the search for recent differences. The exchange has recorded the cause.
var errHopeless = errors.New("the exchange cannot continue")

// difference is a partition whose digests are not alike.
type difference struct {
	recent.Difference
	ofA, ofB *Digest
}

// explicable reports whether recent entries may account for the difference. An empty replica is filled by a walk.
func (d *difference) explicable() bool {
	return d.ofA.Known() && d.ofB.Known() && !d.ofA.Empty() && !d.ofB.Empty()
}

// exchangeRecent moves the recent entries that account for differences, and removes their buckets from those.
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
	// After an error, the remaining buckets are walked. The walk reports a fault that persists.
	_ = x.pair.Explain(ctx, open, func(f recent.Finding) error {
		if err := x.merge(ctx, listed(f.Partition, f.A), listed(f.Partition, f.B)); err != nil {
			return err
		}
		if x.mustStop(ctx) {
			return errHopeless
		}
		if f.Last {
			x.finish(ctx, f.Partition)
		}
		return nil
	})
	x.settle(ctx) // A walk may take long.
}

// listed returns a cursor over entries that are sorted by key.
func listed(partition int, entries []kv.Entry) *cursor {
	return &cursor{partition: partition, only: recent.AllBuckets, page: entries, end: true}
}

// walkInTurn walks a large partition, unless another exchange has repaired it meanwhile.
func (x *exchange) walkInTurn(ctx context.Context, d *difference) {
	release := x.pair.TakeTurn(ctx, d.Partition)
	defer release()
	x.exchangeRecent(ctx, d)
	if d.Buckets != 0 {
		x.walkOne(ctx, d)
		x.settle(ctx) // The next exchange must see the result.
	}
}
