package server

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"math"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/store/validate"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/service"
	"github.com/thunderdb/thunderdb/service/watch"
)

// Keys lists the cluster's live keys that begin with prefix. See [client.Client.Keys].
func (c *Client) Keys(ctx context.Context, prefix string) iter.Seq2[client.KeyInfo, error] {
	return listAs(ctx, c, node.ListRequest{Prefix: []byte(prefix)}, service.KeyInfo)
}

// Records lists up to limit keys of a range with their values. See [client.Client.Records].
func (c *Client) Records(ctx context.Context, r client.KeyRange, limit int) iter.Seq2[client.Record, error] {
	req := node.ListRequest{Prefix: []byte(r.Prefix), Start: []byte(r.Start), End: []byte(r.End), Limit: limit, Values: true}
	switch {
	case r.Reverse:
		req.Order = node.ByKeyDescending
	case r.Start != "" || r.End != "":
		req.Order = node.ByKey
	}
	return listAs(ctx, c, req, func(e *node.Listed) client.Record {
		change := watch.Change{Entry: e.Entry}
		return change.Document().Record
	})
}

// Count returns the number of keys in a range. See [client.Client.Count].
func (c *Client) Count(ctx context.Context, r client.KeyRange) (int64, error) {
	req := node.ListRequest{Prefix: []byte(r.Prefix), Start: []byte(r.Start), End: []byte(r.End), Limit: service.CountedKeys}
	var total int64
	for page := (node.Page{}); !page.Complete; total += int64(len(page.Entries)) {
		req.Cursor = page.Cursor
		err := c.with(ctx, func(s *service.Session) (err error) {
			if err := service.CheckBounds(&req); err != nil {
				return err
			}
			page, err = s.ListInAnyOrder(req)
			return err
		})
		if err != nil {
			return 0, fmt.Errorf("count keys %q: %w", r.Prefix, clientError(ctx, err, false, false))
		}
	}
	return total, nil
}

// listAs iterates over the converted entries of a listing. asked.Limit applies to all pages together, unless it is 0.
func listAs[T any](ctx context.Context, c *Client, asked node.ListRequest, convert func(*node.Listed) T) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		req := asked
		left := cmp.Or(asked.Limit, math.MaxInt)
		for page := (node.Page{}); !page.Complete && left != 0; left -= len(page.Entries) {
			req.Cursor = page.Cursor
			req.Limit = min(left, service.PageKeys)
			err := c.with(ctx, func(s *service.Session) (err error) {
				if req.Limit < 0 {
					return validate.Invalid("limit %d is negative", req.Limit)
				}
				page, err = s.Describe(req)
				return err
			})
			if err != nil {
				var none T
				yield(none, fmt.Errorf("list keys %q: %w", req.Prefix, clientError(ctx, err, false, false)))
				return
			}
			for i := range page.Entries {
				if !yield(convert(&page.Entries[i]), nil) {
					return
				}
			}
		}
	}
}
