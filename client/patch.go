package client

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
)

// Patch is the body of a PATCH of a key: exactly one of its fields is set.
type Patch struct {
	Add       *int64  `json:"add,omitempty"`
	Append    *string `json:"append,omitempty"` // UTF-8 text; use AppendB64 for binary data
	AppendB64 []byte  `json:"append_b64,omitempty"`
}

// Add atomically adds n to the decimal integer stored at key and returns the sum. A missing
// key counts as 0. The expiry is unchanged unless [TTL] is given.
//
// It returns [ErrRefused] if the value is not an integer or the sum overflows int64, and
// otherwise the errors of [Client.Put]. It is never retried if it may have been applied.
func (c *Client) Add(ctx context.Context, key string, n int64, opts ...Option) (int64, error) {
	var sum int64
	err := c.patch(ctx, key, Patch{Add: &n}, opts, func(resp *http.Response) error {
		body, err := readBody(resp)
		if err == nil {
			sum, err = strconv.ParseInt(string(body), 10, 64)
		}
		return err
	})
	if err != nil {
		return 0, fmt.Errorf("add to %q: %w", key, err)
	}
	return sum, nil
}

// Append atomically appends data to the value of key, creating the key if needed. Expiry,
// retries and errors are as for [Client.Add].
func (c *Client) Append(ctx context.Context, key string, data []byte, opts ...Option) error {
	var p Patch
	p.Append, p.AppendB64 = encode(string(data))
	if err := c.patch(ctx, key, p, opts, func(*http.Response) error { return nil }); err != nil {
		return fmt.Errorf("append to %q: %w", key, err)
	}
	return nil
}

func (c *Client) patch(ctx context.Context, key string, p Patch, opts []Option, use func(*http.Response) error) (err error) {
	r := keyRequest(http.MethodPatch, key, opts)
	r.write = true
	r.conditional = true
	if r.body, err = json.Marshal(p); err != nil {
		return err
	}
	return c.send(ctx, r, use)
}
