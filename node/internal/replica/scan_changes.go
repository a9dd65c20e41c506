package replica

import (
	"context"
	"errors"

	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
)

// maxSkipped is how many bytes of filtered-out values a page may read, so that a scan past large values does
// not time out.
const maxSkipped = 32 << 20

func filterOf(req *peer.ScanRequest) derived.Filter {
	if filter, ok := derived.ParseVolatileHint(req.Prefix); ok && len(req.Ranges) > 0 {
		return filter
	}
	return derived.Filter{Since: req.Since}
}

// scanRange visits, in key order, at least those entries of a key range that the request selects.
func (c *collector) scanRange(ctx context.Context, scanner kv.Scanner, p int, from, end []byte, visit visitor) error {
	if c.located != nil && c.filter.Since == 0 { // A listing of changes must not read the unchanged entries.
		return c.lookUpRange(ctx, p, from, end, visit)
	}
	return c.scanByTime(ctx, scanner, p, from, end, func(e *kv.Entry) bool { return visit(e, len(e.Value)) })
}

// scanByTime reads a key range through the store's change index as far as that covers the request, and scans the rest.
func (c *collector) scanByTime(ctx context.Context, scanner kv.Scanner, p int, from, end []byte, visit func(*kv.Entry) bool) error {
	if c.index == nil || c.filter.Since == 0 {
		return kv.ScanRange(ctx, scanner, p, from, end, visit)
	}
	scan := c.index.ScanSince
	if c.filter.OrVolatile {
		scan = c.index.ScanSinceOrVolatile
	}
	var afterLast []byte
	more := true
	err := scan(ctx, p, from, end, c.filter.Since, func(e *kv.Entry) bool {
		afterLast = append(append(afterLast[:0], e.Key...), 0)
		more = visit(e)
		return more
	})
	switch {
	case !errors.Is(err, derived.ErrNotCovered):
		return err
	case !more:
		return nil
	case afterLast != nil:
		from = afterLast
	}
	return kv.ScanRange(ctx, scanner, p, from, end, visit)
}
