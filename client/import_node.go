package client

import (
	"context"
	"net/http"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
)

// betterNodeTimeout limits a probe once another endpoint has answered.
const betterNodeTimeout = time.Second

// findImportNode chooses where an import goes, because its input can be sent only once. It returns the first endpoint
// that does not ask for a retry, or else the last that has answered, or nil.
//
// It reads one key from a quorum. /readyz would show the loss of a majority only once gossip has detected it, and gateways
// may not pass it. hasMajority is false unless the read has succeeded, which a gateway or the token may not allow.
// proxied reports whether the endpoint is a proxy. Nodes send neither a Server nor a Via header.
func (c *Client) findImportNode(ctx context.Context) (node *endpoint, proxied, hasMajority bool) {
	proxied = true // Small requests work everywhere, also if a gateway drops the probe.
	start := int(c.next.Add(1)-1) % len(c.nodes)
	tries := len(c.nodes)
	for attempt := 0; attempt < tries && ctx.Err() == nil; attempt++ {
		n, _ := c.pick(c.nodes, start, attempt, time.Now()) // The import itself waits between attempts.
		r := &request{method: http.MethodGet, path: "/v1/imports"}
		r.failover = failover{nodes: c.nodes, movable: attempt+1 < len(c.nodes)}
		r.inspect = func(h http.Header) {
			node = n
			proxied = h["Server"] != nil || h["Via"] != nil || n.base != ""
		}
		timeout := pingTimeout
		if node != nil { // That node may lack only the replicas of this key.
			timeout = betterNodeTimeout
		}
		probing, cancel := context.WithTimeout(ctx, timelimit.Of(timeout))
		f := c.try(probing, n, r, func(*http.Response) error { return nil })
		cancel()
		if f == nil || !f.again {
			return node, proxied, f == nil
		}
		if f.rejected {
			n.recordFailure(time.Now(), f)
		}
		if f.isUnavailable() && c.hasSeveralNodes(ctx, n) {
			tries = max(tries, c.tries)
		}
	}
	return node, proxied, false
}
