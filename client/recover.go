package client

import (
	"context"
)

// Recover resumes service with the surviving keys, after too many stores lost data for an automatic
// rebuild. It deletes nothing, and does nothing on a healthy cluster. Call it again while it
// returns [ErrBusy]; nodes restart their listeners meanwhile. It returns [ErrBlocked] if members
// are unavailable, unless force is set.
func (c *Client) Recover(ctx context.Context, force bool) error {
	return c.changeCluster(ctx, "recover", "recover", force)
}
