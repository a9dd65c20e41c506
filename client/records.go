package client

import (
	"cmp"
	"context"
	"iter"
	"math"
	"strconv"
	"strings"

	"github.com/thunderdb/thunderdb/internal/network/listfilter"
)

// recordPage is a page of a listing with values.
type recordPage struct {
	KeyPage
	Keys []struct {
		Record
		ETag string `json:"etag"`
	} `json:"keys"`
	Values bool `json:"values"`
}

// Records iterates over up to limit keys of a range with their values, or over all if limit is 0. They are sorted if
// the range has a Start, an End or Reverse. Like [Client.Keys], it reads no snapshot. Each record is as in an [Event]:
// its Version is the ETag without the quotes, and a large collection has a Type but no Elements.
//
// Iteration stops after the first error, which is [ErrUnsupported] if the node has ignored a parameter.
func (c *Client) Records(ctx context.Context, r KeyRange, limit int) iter.Seq2[Record, error] {
	return func(yield func(Record, error) bool) {
		cursor := ""
		left := cmp.Or(limit, math.MaxInt)
		for {
			page, err := c.recordPage(ctx, r, cursor, min(left, maxPageKeys))
			if err != nil {
				yield(Record{}, err)
				return
			}
			for _, k := range page.Keys {
				k.Version = strings.Trim(k.ETag, `"`)
				left--
				if !yield(k.Record, nil) || left == 0 {
					return
				}
			}
			if page.Complete {
				return
			}
			cursor = page.Cursor
		}
	}
}

func (c *Client) recordPage(ctx context.Context, r KeyRange, cursor string, limit int) (*recordPage, error) {
	q := r.query(cursor)
	q.Set("values", "true")
	q.Set("limit", strconv.Itoa(limit))
	listfilter.Apply(ctx, q)
	page, err := getPage[recordPage](ctx, c, q)
	if err != nil {
		return nil, err
	}
	if !page.Values {
		return nil, ignoredError("values")
	}
	return page, page.check(q)
}
