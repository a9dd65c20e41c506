package replica

import (
	"context"
	"errors"

	"github.com/thunderdb/thunderdb/internal/vocab/changes"
	"github.com/thunderdb/thunderdb/kv"
)

// scanRange visits, in key order, at least those entries of a key range that the request selects by time. It reads
// through the store's index as far as that covers the request, and scans the rest.
func (c *collector) scanRange(ctx context.Context, scanner kv.Scanner, p int, from, end []byte, visit func(*kv.Entry) bool) error {
	if c.index == nil || c.req.Since == 0 {
		return kv.ScanRange(ctx, scanner, p, from, end, visit)
	}
	var afterLast []byte
	more := true
	err := c.index.ScanSince(ctx, p, from, end, c.req.Since, func(e *kv.Entry) bool {
		afterLast = append(append(afterLast[:0], e.Key...), 0)
		more = visit(e)
		return more
	})
	switch {
	case !errors.Is(err, changes.ErrNotCovered):
		return err
	case !more:
		return nil
	case afterLast != nil:
		from = afterLast
	}
	return kv.ScanRange(ctx, scanner, p, from, end, visit)
}
