package client

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"
)

// tokenCheckTimeout limits the request that asks whether a token is still valid. The node may be down.
const tokenCheckTimeout = 2 * time.Second

// isDenial reports whether a node has refused a token, which no retry changes.
func isDenial(err error) bool {
	p, ok := errors.AsType[*Problem](err)
	return ok && (p.Status == http.StatusUnauthorized || p.Status == http.StatusForbidden)
}

// explainCutExport returns the reason why the token may no longer export a prefix, or else cut. A node cannot send that reason to a
// client that reads slowly, and only closes the connection.
func (c *Client) explainCutExport(ctx context.Context, prefix string, cut error) error {
	ctx, cancel := context.WithTimeout(ctx, tokenCheckTimeout)
	defer cancel()
	me, err := c.WhoAmI(ctx)
	denial := &Problem{Status: http.StatusForbidden, Code: "forbidden", Title: ErrForbidden.Error()}
	switch {
	case errors.Is(err, ErrUnauthorized):
		denial = &Problem{Status: http.StatusUnauthorized, Code: "unauthorized", Title: ErrUnauthorized.Error()}
		denial.Detail = "the token was revoked during the request"
	case err != nil, me.Client == "":
		return cut
	case !slices.Contains(me.Rights, "read"):
		denial.Detail = "the token lost the read permission during the request"
	case !strings.HasPrefix(prefix, me.Prefix+string(me.PrefixB64)):
		denial.Detail = fmt.Sprintf("the token was limited to keys that begin with %q during the request", me.Prefix+string(me.PrefixB64))
	default:
		return cut
	}
	return denial
}
