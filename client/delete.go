package client

import (
	"context"
	"fmt"
	"net/http"
)

// Delete removes key. Deleting a missing key succeeds unless [IfMatch] is given. It returns
// the same errors as [Client.Put].
func (c *Client) Delete(ctx context.Context, key string, opts ...Option) error {
	r := keyRequest(http.MethodDelete, key, opts)
	r.write = true
	if err := c.send(ctx, r, func(*http.Response) error { return nil }); err != nil {
		return fmt.Errorf("delete %q: %w", key, err)
	}
	return nil
}
