package server

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"
	"unicode/utf8"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/jsonvalue"
	"github.com/thunderdb/thunderdb/internal/namespace"
	"github.com/thunderdb/thunderdb/internal/txn"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

// Batch runs ops, not atomically, and returns one result for each. See [client.Client.Batch].
func (c *Client) Batch(ctx context.Context, ops []client.BatchOp, opts ...client.Option) ([]client.BatchResult, error) {
	each := make([]kv.Op, len(ops))
	var replies []node.Reply
	asked, err := settings(opts), error(nil)
	failed := c.with(ctx, func(ctx context.Context, n *node.Node) error {
		for i := range ops {
			if err = c.askBatched(&each[i], &ops[i], asked, n); err != nil {
				err = fmt.Errorf("element %d: %w", i, err)
				return nil
			}
			c.transactions.Inline(&each[i])
		}
		replies = n.DoAll(ctx, namespace.ID(0).Ops(each))
		for i := range replies {
			txn.Inlined(&each[i], &replies[i].Result)
		}
		return nil
	})
	if failed != nil {
		err = told(ctx, failed, false, false)
	}
	if err != nil {
		return nil, fmt.Errorf("batch: %w", err)
	}
	results := make([]client.BatchResult, len(ops))
	for i := range results {
		results[i] = batchResult(ctx, &each[i], &replies[i])
	}
	return results, nil
}

// askBatched sets op to an element of a batch, whose options are those of all.
func (c *Client) askBatched(op *kv.Op, b *client.BatchOp, s client.Settings, n *node.Node) error {
	for _, verb := range []kv.Verb{kv.Get, kv.Put, kv.Delete} {
		if b.Op == verb.String() {
			op.Verb = verb
		}
	}
	if op.Verb == 0 || s.IfMatch != nil || s.IfNoneMatch != nil {
		return fmt.Errorf("%w: op %q, want get, put or delete, and no condition", client.ErrBadRequest, b.Op)
	}
	op.Key, op.Value = raw(b.Key, b.KeyB64), raw(b.Value, b.ValueB64)
	s.ContentType = b.ContentType
	if b.Value != nil && s.ContentType == "" {
		s.ContentType = "text/plain; charset=utf-8"
	}
	if b.TTL != "" {
		ttl, err := time.ParseDuration(b.TTL)
		if err != nil {
			return fmt.Errorf("%w: %w", client.ErrBadRequest, err)
		}
		s.TTL = &ttl
	}
	return c.ask(op, &s, n)
}

func batchResult(ctx context.Context, op *kv.Op, reply *node.Reply) client.BatchResult {
	r := client.BatchResult{Op: op.Verb.String(), Status: http.StatusNoContent}
	r.Key, r.KeyB64 = document(op.Key)
	if reply.Err == nil && op.Verb == kv.Get {
		r.Type, reply.Err = jsonvalue.Render(&reply.Entry)
	}
	switch {
	case reply.Err != nil:
		err := told(ctx, reply.Err, op.Verb.IsWrite(), reply.Receipt.Answered > 0)
		r.Status, r.Error = http.StatusInternalServerError, err.Error()
		for _, code := range client.Codes() {
			if errors.Is(err, code.Err) {
				r.Status = code.Status
			}
		}
	case op.Verb == kv.Get:
		r.Status, r.ETag = http.StatusOK, etag(reply.Entry.Version)
		r.Value, r.ValueB64 = document(reply.Entry.Value)
	case op.Verb == kv.Put:
		r.ETag = etag(reply.Entry.Version)
		if !reply.Existed {
			r.Status = http.StatusCreated
		}
	}
	return r
}

// raw returns the bytes of a key or value that stands in a document.
func raw(text *string, b64 []byte) []byte {
	if text != nil {
		return []byte(*text)
	}
	return b64
}

// document is the inverse of raw.
func document(data []byte) (*string, []byte) {
	if text := string(data); utf8.ValidString(text) {
		return &text, nil
	}
	return nil, data
}
