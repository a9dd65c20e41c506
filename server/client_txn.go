package server

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/condtxn"
	"github.com/thunderdb/thunderdb/internal/txn"
	"github.com/thunderdb/thunderdb/node"
)

// Txn runs a transaction on any keys. See [client.Client.Txn].
func (c *Client) Txn(ctx context.Context, t client.Txn) (*client.TxnResult, error) {
	doc, err := json.Marshal(t)
	if err != nil {
		return nil, fmt.Errorf("transaction: encode: %w", err)
	}
	var result client.TxnResult
	var writes bool
	err = c.with(ctx, func(ctx context.Context, _ *node.Node) error {
		limits := condtxn.Limits{Key: maxKey, Value: c.maxValue, Steps: maxCommandKeys, Read: txn.MaxReplyBytes}
		request, err := condtxn.Parse(doc, limits, auth.Cluster)
		if err != nil {
			return err
		}
		writes = request.Writes
		answer, err := request.Run(ctx, c.transactions)
		if err == nil {
			doc, err = answer.JSON()
		}
		if err != nil {
			return err
		}
		return json.Unmarshal(doc, &result)
	})
	if err != nil {
		return nil, fmt.Errorf("transaction: %w", told(ctx, err, writes, false))
	}
	return &result, nil
}
