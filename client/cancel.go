package client

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
)

// Cancellation is the result of [Client.CancelRebalance].
type Cancellation struct {
	Effects []string `json:"effects,omitempty"` // sentences that describe what was undone
}

// CancelRebalance undoes the rebalance in progress, and returns once that is committed. A member that was
// leaving stays, and nodes that were joining exit.
//
// It returns [ErrNotCancellable] if there is no rebalance, if its data is already copied, or if it rebuilds
// the replicas of a removed member.
func (c *Client) CancelRebalance(ctx context.Context) (*Cancellation, error) {
	result := new(Cancellation)
	r := &request{method: http.MethodPost, path: "/v1/cluster/cancel", write: true}
	if err := c.send(ctx, r, func(resp *http.Response) error { return json.NewDecoder(resp.Body).Decode(result) }); err != nil {
		return nil, fmt.Errorf("cancel: %w", err)
	}
	return result, nil
}
