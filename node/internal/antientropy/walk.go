package antientropy

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/recent"
)

// errListing means that a replica violated the ordering required by Replica.List.
var errListing = errors.New("the listing is not sorted by key")

// walk compares a partition entry by entry, and queues the missing or newer entries in the streams.
func (x *exchange) walk(ctx context.Context, d *difference) error {
	switch {
	case d.ofA.Empty():
		return x.copyAll(ctx, d.Partition, x.toA)
	case d.ofB.Empty() && x.toB == nil:
		return nil
	case d.ofB.Empty():
		return x.copyAll(ctx, d.Partition, x.toB)
	}
	a := &cursor{r: x.a, opts: &x.opts, partition: d.Partition, only: d.Buckets}
	b := &cursor{r: x.b, opts: &x.opts, partition: d.Partition, only: d.Buckets}
	if x.toB != nil { // The caller of a Pull may pace it in List.
		a.side = recent.SideOf(x.a)
		b.side = recent.SideOf(x.b)
	}
	return x.merge(ctx, a, b)
}

// copyAll copies a whole partition to a replica on which it is empty.
func (x *exchange) copyAll(ctx context.Context, partition int, into *stream) error {
	c := &cursor{r: into.src, opts: &x.opts, partition: partition, only: recent.AllBuckets, values: true}
	for {
		if into.full >= maxFailures { // Tombstones for keys that it lacks would free no space.
			return x.abandon(ctx, partition)
		}
		e, err := c.peek(ctx)
		if e == nil || err != nil {
			return err
		}
		if into.closed() {
			return x.abandon(ctx, partition)
		}
		into.offer(ctx, partition, e)
		c.skip()
		if x.mustStop(ctx) {
			return x.abandon(ctx, partition)
		}
	}
}

// merge walks two sorted listings of a partition in step, and requests the entries that each side lacks.
func (x *exchange) merge(ctx context.Context, a, b *cursor) error {
	for {
		eb, err := b.peek(ctx)
		if err != nil {
			return err
		}
		if eb == nil && x.toB == nil {
			return nil // A Pull ignores keys that only the destination has.
		}
		ea, err := a.peek(ctx)
		if err != nil {
			return err
		}
		if ea == nil && eb == nil {
			return nil
		}
		order := compareKeys(ea, eb)
		if order >= 0 && (order > 0 || x.opts.lacks(ea, eb)) {
			x.toA.want(ctx, a.partition, eb)
		}
		if x.toB != nil && order <= 0 && (order < 0 || x.opts.lacks(eb, ea)) {
			x.toB.want(ctx, a.partition, ea)
		}
		if order <= 0 {
			a.skip()
		}
		if order >= 0 {
			b.skip()
		}
		if x.mustStop(ctx) {
			return x.abandon(ctx, a.partition)
		}
	}
}

// compareKeys orders two entries by key. nil sorts last.
func compareKeys(a, b *kv.Entry) int {
	switch {
	case a == nil:
		return 1
	case b == nil:
		return -1
	}
	return bytes.Compare(a.Key, b.Key)
}

// cursor iterates over a replica's entries in selected buckets of a partition, fetching one page at a time.
type cursor struct {
	r         Replica
	side      recent.Side // It may be able to filter the buckets at the source.
	opts      *Options
	partition int
	only      recent.Buckets
	values    bool

	page []kv.Entry // unread entries of the current page
	from []byte     // start key of the next page
	last []byte     // the last key that was listed
	end  bool       // whether the current page is the last
}

// peek returns the next entry, or nil at the end.
func (c *cursor) peek(ctx context.Context) (*kv.Entry, error) {
	for {
		for len(c.page) > 0 && !c.only.Has(c.page[0].Key) {
			c.skip()
		}
		if len(c.page) > 0 {
			return &c.page[0], nil
		}
		if c.end {
			return nil, nil
		}
		if err := c.load(ctx); err != nil {
			return nil, fmt.Errorf("list partition %d of %s: %w", c.partition, c.r.Name(), err)
		}
	}
}

// skip advances past the entry that peek returned.
func (c *cursor) skip() { c.page = c.page[1:] }

func (c *cursor) list(ctx context.Context) (page []kv.Entry, next []byte, err error) {
	if c.side.Lists(c.only) {
		return c.side.List(ctx, c.partition, c.from, c.only)
	}
	return c.r.List(ctx, c.partition, c.from, c.values)
}

// load lists the next page.
func (c *cursor) load(ctx context.Context) error {
	page, next, err := c.list(ctx)
	if err != nil {
		return err
	}
	timelimit.Heartbeat(ctx)
	size := 0
	for i := range page {
		key := page[i].Key
		outOfOrder := c.last != nil && bytes.Compare(key, c.last) <= 0
		if bytes.Compare(key, c.from) < 0 || outOfOrder {
			return errListing
		}
		c.last = key
		size += sizeOf(&page[i])
	}
	c.last = slices.Clone(c.last) // The clone avoids retaining the whole page.
	c.end = len(next) == 0
	if !c.end && bytes.Compare(next, c.from) <= 0 {
		return errListing // A listing that does not advance would never end.
	}
	c.page = page
	c.from = next
	return c.opts.wait(ctx, size)
}
