package client

import (
	"context"

	"github.com/thunderdb/thunderdb/internal/network/listfilter"
)

// Count returns the number of keys in a range, without fetching them. Keys that are written or deleted meanwhile may
// or may not count. r.Reverse has no effect.
func (c *Client) Count(ctx context.Context, r KeyRange) (int64, error) {
	type countPage struct {
		KeyPage
		Count *int64 `json:"count"`
	}
	r.Reverse = false
	var total int64
	for cursor := ""; ; {
		q := r.query(cursor)
		q.Set("count", "true")
		listfilter.Apply(ctx, q)
		page, err := getPage[countPage](ctx, c, q)
		if err != nil {
			return 0, err
		}
		if page.Count == nil {
			return 0, ignoredError("count")
		}
		if err := page.check(q); err != nil {
			return 0, err
		}
		total += *page.Count
		if page.Complete {
			return total, nil
		}
		cursor = page.Cursor
	}
}
