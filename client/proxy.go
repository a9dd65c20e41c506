package client

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
)

// detectProxy returns the next reachable endpoint, or nil if there is none, and reports whether
// it is a proxy. Nodes send neither a Server nor a Via header.
func (c *Client) detectProxy(ctx context.Context) (node *endpoint, proxied bool) {
	start := int(c.next.Add(1)-1) % len(c.nodes)
	for attempt := range c.nodes {
		node, _ = c.pick(c.nodes, start, attempt, time.Now())
		reached := false
		r := &request{method: http.MethodGet, path: "/livez", inspect: func(h http.Header) {
			reached = true
			proxied = h["Server"] != nil || h["Via"] != nil || node.base != ""
		}}
		r.failover = failover{nodes: c.nodes, movable: attempt+1 < len(c.nodes)}
		probing, cancel := context.WithTimeout(ctx, timelimit.Of(pingTimeout))
		c.try(probing, node, r, func(*http.Response) error { return nil }) // any status will do
		cancel()
		if reached {
			return node, proxied
		}
	}
	return nil, false
}

// survivesProxy reports whether a key can go in a URL path. nginx decodes paths, merges
// slashes, resolves dot segments and rejects NUL, so "a//b" would overwrite "a/b".
func survivesProxy(key string) bool {
	if strings.HasPrefix(key, "/") || strings.Contains(key, "//") || strings.Contains(key, "\x00") {
		return false
	}
	for segment := range strings.SplitSeq(key, "/") {
		if segment == "." || segment == ".." {
			return false
		}
	}
	return true
}

// setKey appends key to the request's path, or sends it in the query if a proxy could alter it.
func (r *request) setKey(key string) {
	if survivesProxy(key) {
		r.path += escapeKey(key)
	} else {
		r.addQuery("key=" + escapeKey(key))
	}
}

// addQuery appends an escaped name=value pair to the query.
func (r *request) addQuery(pair string) { r.query = strings.TrimPrefix(r.query+"&"+pair, "&") }

// proxyAdvice explains an error status that came from a proxy, or returns "".
func proxyAdvice(status int) string {
	switch status {
	case http.StatusRequestEntityTooLarge:
		return "the request exceeds a proxy's body size limit; raise it (client_max_body_size in nginx)"
	case http.StatusBadGateway, http.StatusGatewayTimeout:
		return "a proxy got no response from the node"
	}
	return ""
}

// exceedsProxyLimit reports whether a proxy, not a node, rejected a request as too large.
func exceedsProxyLimit(err error) bool {
	var p *Problem
	return errors.As(err, &p) && p.Status == http.StatusRequestEntityTooLarge && p.Node == ""
}
