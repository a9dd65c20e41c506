package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"net/http"
	"net/url"
	"strconv"
)

// KeyRange selects the keys that start with Prefix and sort from Start up to, but not including,
// End. Keys are compared bytewise, and an empty field sets no limit.
type KeyRange struct {
	Prefix, Start, End string
	// Reverse lists the same keys in descending order.
	Reverse bool
}

func (r KeyRange) query(cursor string) url.Values {
	q := url.Values{}
	for name, value := range map[string]string{"prefix": r.Prefix, "start": r.Start, "end": r.End, "cursor": cursor} {
		if value != "" {
			q.Set(name, value)
		}
	}
	if r.Reverse {
		q.Set("reverse", "true")
	}
	return q
}

// maxPageKeys is the largest page that a node returns.
const maxPageKeys = 10_000

// SortedKeys iterates in order over the first limit keys of a range, or over all if limit is 0.
// It stops after the first error, which is [ErrUnsupported] if the node has ignored a parameter.
func (c *Client) SortedKeys(ctx context.Context, r KeyRange, limit int) iter.Seq2[KeyInfo, error] {
	return pages(limit, keysOf, func(cursor string, left int) (*KeyPage, error) {
		return c.SortedKeyPage(ctx, r, cursor, min(left, maxPageKeys))
	})
}

// SortedKeyPage returns one page of a range's keys in sorted order. cursor and limit are as in [Client.KeyPage].
func (c *Client) SortedKeyPage(ctx context.Context, r KeyRange, cursor string, limit int) (*KeyPage, error) {
	q := r.query(cursor)
	q.Set("sort", "true")
	page, err := c.keyPage(ctx, q, limit)
	if err == nil && !page.Sorted {
		return nil, ignoredError("sort")
	}
	return page, err
}

// Deletion is the response to DELETE /v1/keys. Unless it is Complete, the request must be repeated
// with Cursor.
type Deletion struct {
	Count    int64  `json:"count"` // keys deleted by this request, or found by a dry run
	DryRun   bool   `json:"dry_run"`
	Cursor   string `json:"cursor"`
	Complete bool   `json:"complete"`
}

// DeleteRange deletes the keys of a range, which must not be the zero KeyRange, and returns their
// number. With dryRun it only counts them. It is not atomic: keys written meanwhile may remain.
// An empty field sets no limit, so check bounds that come from input. To delete all keys, set Start to "\x00".
// After an error or a retry, more keys than reported may be gone. A deletion has no order, so r.Reverse is [ErrBadRequest].
func (c *Client) DeleteRange(ctx context.Context, r KeyRange, dryRun bool) (count int64, err error) {
	if r.Reverse {
		return 0, fmt.Errorf("delete keys: %w: Reverse applies only to listings", ErrBadRequest)
	}
	for step := (Deletion{}); !step.Complete; count += step.Count {
		q := r.query(step.Cursor)
		q.Set("dry_run", strconv.FormatBool(dryRun))
		req := &request{method: http.MethodDelete, path: "/v1/keys", query: q.Encode(), write: !dryRun}
		err := c.send(ctx, req, func(resp *http.Response) error { return json.NewDecoder(resp.Body).Decode(&step) })
		if err == nil && !step.Complete && (step.Cursor == "" || step.Cursor == q.Get("cursor")) {
			err = errors.New("the node returned an incomplete result without a new cursor")
		}
		if err != nil && count > 0 && !dryRun { // A node's "nothing was changed" is only about the last request.
			return count, fmt.Errorf("delete keys: earlier requests deleted %d, and the next one failed: %w", count, err)
		}
		if err != nil {
			return count, fmt.Errorf("delete keys: %w", err)
		}
	}
	return count, nil
}
