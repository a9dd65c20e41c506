package client

import (
	"errors"
	"net/http"
	"strings"
)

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
