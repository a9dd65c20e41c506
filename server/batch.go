package server

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/store/validate"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/service"
)

// Batch runs ops, not atomically, and returns one result for each. See [client.Client.Batch].
func (c *Client) Batch(ctx context.Context, ops []client.BatchOp, opts ...client.Option) ([]client.BatchResult, error) {
	results := make([]client.BatchResult, 0, len(ops))
	asked := settings(opts)
	err := c.with(ctx, func(s *service.Session) (err error) {
		each := make([]kv.Op, len(ops))
		for i := range ops {
			if each[i], err = batchOp(s, ops[i], asked); err != nil {
				return fmt.Errorf("element %d: %w", i, err)
			}
		}
		s.Limit(time.Now(), timelimit.Of(maxTimeout))
		return s.DoAll(each, func(op *kv.Op, reply *node.Reply) {
			r := service.BatchResult(op, reply)
			r.ValueB64 = detached(r.ValueB64)
			if reply.Err != nil {
				s.Sizes.Note("embedded", reply.Err)
				failed := clientError(ctx, reply.Err, op.Verb.IsWrite(), reply.Receipt.Answered > 0)
				r.Error = failed.Error()
				if errors.Is(failed, client.ErrUnclear) {
					r.Until = s.Deadline().Add(kv.MaxAhead)
				}
			}
			results = append(results, r)
		})
	})
	if err != nil {
		return nil, fmt.Errorf("batch: %w", clientError(ctx, err, false, false))
	}
	return results, nil
}

// batchOp converts one element of a batch to an operation, and applies the options of the whole batch.
func batchOp(s *service.Session, e client.BatchOp, asked client.Settings) (kv.Op, error) {
	if asked.IfMatch != nil || asked.IfNoneMatch != nil {
		return kv.Op{}, validate.Invalid("IfMatch and IfNoneMatch do not apply to a batch")
	}
	// Unlike JSON, a struct has no absent fields: text overrides bytes, and nil bytes are an empty value.
	if e.Key != nil {
		e.KeyB64 = nil
	}
	if e.Value != nil {
		e.ValueB64 = nil
	} else if e.ValueB64 == nil {
		e.ValueB64 = []byte{}
	}
	asked.ContentType = ""
	if e.TTL != "" {
		asked.TTL = nil
	}
	op, err := s.BatchOp(&e)
	if err != nil {
		return op, err
	}
	err = apply(s, &op, &asked)
	return op, err
}
