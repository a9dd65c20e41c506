package server

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/internal/store/validate"
	"github.com/thunderdb/thunderdb/service"
)

// Command runs a Redis data command and returns its reply as JSON. See [client.Client.Command].
func (c *Client) Command(ctx context.Context, db int, args []string, opts ...client.Option) (json.RawMessage, error) {
	if db < 0 || db >= namespace.Databases {
		return nil, fmt.Errorf("run command: %w: database %d, want 0 to %d", client.ErrBadRequest, db, namespace.Databases-1)
	}
	raw := make([][]byte, len(args))
	for i, arg := range args {
		raw[i] = []byte(arg)
	}
	var reply []byte
	var wrote bool
	err := c.with(ctx, func(s *service.Session) (err error) {
		if s.Needs, err = commandNeeds(settings(opts)); err == nil {
			s.DB = namespace.ID(db)
			reply, wrote, err = s.Command(nil, raw)
		}
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("run command: %w", clientError(ctx, err, wrote, wrote))
	}
	return reply, nil
}

func commandNeeds(s client.Settings) (service.Needs, error) {
	if s.TTL != nil || s.IfMatch != nil || s.IfNoneMatch != nil {
		return service.Needs{}, validate.Invalid("TTL, IfMatch and IfNoneMatch do not apply to commands")
	}
	read, readErr := need(s.ReadReplicas, s.Consistency)
	write, writeErr := need(s.WriteReplicas, s.Consistency)
	return service.Needs{Read: read, Write: write}, cmp.Or(readErr, writeErr)
}

// Txn runs a transaction on any keys. See [client.Client.Txn].
func (c *Client) Txn(ctx context.Context, t client.Txn) (*client.TxnResult, error) {
	doc, err := json.Marshal(t)
	if err != nil {
		return nil, fmt.Errorf("transaction: encode: %w", err)
	}
	var result client.TxnResult
	var writes bool
	err = c.with(ctx, func(s *service.Session) (err error) {
		if doc, writes, err = s.Txn(doc); err != nil {
			return err
		}
		return json.Unmarshal(doc, &result)
	})
	if err != nil {
		return nil, fmt.Errorf("transaction: %w", clientError(ctx, err, writes, false))
	}
	return &result, nil
}
