package client

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"
)

// PutResult describes a successful Put or Renew. During a failover, Created can be wrong for a Put without
// a condition. Only IfNoneMatch("*") proves that a Put created the key.
type PutResult struct {
	ETag    string // quotes included, ready for IfMatch
	Created bool   // the key had no value before
	Owner   string // the node that owns the key
	Receipt string // replica counts: n=3; w=2; acked=3; ...
}

// Put stores value under key. It returns [ErrPrecondition] if a condition fails, [ErrConflict]
// if a conditional Put raced with another write, and [ErrUnclear] if the outcome is unknown.
func (c *Client) Put(ctx context.Context, key string, value []byte, opts ...Option) (*PutResult, error) {
	r := keyRequest(http.MethodPut, key, opts)
	r.write = true
	r.body = value
	res, err := c.sendWrite(ctx, r)
	if err != nil {
		return nil, fmt.Errorf("put %q: %w", key, err)
	}
	return res, nil
}

// Renew makes key expire after ttl from now, and keeps its value and content type. The key gets a new ETag. It ignores
// the option [TTL]. It returns [ErrNotFound] if the key is missing, and otherwise the errors of [Client.Put].
// Without a condition, it moves to another of the client's addresses like a read.
func (c *Client) Renew(ctx context.Context, key string, ttl time.Duration, opts ...Option) (*PutResult, error) {
	r := keyRequest(http.MethodPatch, key, append(slices.Clip(opts), TTL(ttl)))
	r.write = true
	r.renewal = true
	res, err := c.sendWrite(ctx, r)
	if err != nil {
		return nil, fmt.Errorf("renew %q: %w", key, err)
	}
	return res, nil
}

func (c *Client) sendWrite(ctx context.Context, r *request) (*PutResult, error) {
	var res PutResult
	err := c.send(ctx, r, func(resp *http.Response) error {
		res = PutResult{
			ETag:    resp.Header.Get(headerETag),
			Created: resp.StatusCode == http.StatusCreated,
			Owner:   resp.Header.Get(headerOwner),
			Receipt: resp.Header.Get(headerReceipt),
		}
		return nil
	})
	return &res, err
}
