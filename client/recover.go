package client

import (
	"context"
	"fmt"
	"net/http"
)

// Recover continues from the keys that are left after too many stores lost data for an automatic
// rebuild. It deletes nothing, and does nothing on a healthy cluster. Call it again while it
// returns [ErrBusy]; nodes restart their listeners meanwhile. It returns [ErrBlocked] if members
// are unavailable, unless force is set.
func (c *Client) Recover(ctx context.Context, force bool) error {
	r := &request{method: http.MethodPost, path: "/v1/cluster/recover", write: true}
	if force {
		r.query = "force=true"
	}
	if err := c.send(ctx, r, func(*http.Response) error { return nil }); err != nil {
		return fmt.Errorf("recover: %w", err)
	}
	return nil
}
