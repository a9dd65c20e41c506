package httpapi

import (
	"net/http"
	"strings"

	"github.com/thunderdb/thunderdb/internal/network/httpconn"
)

// This file undoes what reverse proxies do to requests and responses. See docs/reference/http.md#reverse-proxies.

// viaProxy reports whether a request appears to come from a proxy. By default nginx adds no
// header, but asks to close the connection.
func viaProxy(r *http.Request) bool {
	h := r.Header
	return r.Close || h["Via"] != nil || h["Forwarded"] != nil || h["X-Forwarded-For"] != nil || h["X-Real-Ip"] != nil
}

// restoreETags removes the W/ that a compressing proxy adds to ETags, which would make every
// If-Match fail. This is safe because a node issues only strong tags, one for each version.
func restoreETags(r *http.Request) {
	if tags := r.Header["If-Match"]; tags != nil && viaProxy(r) {
		for i := range tags {
			tags[i] = strings.ReplaceAll(tags[i], `W/"`, `"`)
		}
	}
}

// withQueryKey rewrites a request such as /v1/kv/?key=a//b to have the key in its path, where
// permission checks and handlers expect it. Proxies and browsers normalize paths, not queries.
func withQueryKey(w *response, r *http.Request) (*http.Request, error) {
	if !w.route.hasKey || r.URL.Path != w.route.prefix {
		return r, nil
	}
	query, err := parseQuery(r.URL)
	if !query.Has("key") {
		return r, err
	}
	w.Header()[headerQueryKey] = valueTrue
	key, err := singleValue("key is given twice", query["key"])
	if r.Trailer == nil {
		r.Trailer = http.Header{}
	}
	rewritten := r.Clone(r.Context())
	rewritten.Trailer = r.Trailer // Reading the body fills the map of the original.
	rewritten.URL.Path = w.route.prefix + key
	rewritten.URL.RawPath = ""
	return rewritten, err
}

// resetIfKilled wraps a handler that streams. HTTP/1.0 has no chunks, so if the process died
// mid-stream, a proxy would take the closed connection for the end of the body. A reset tells
// it otherwise.
func resetIfKilled(stream handler) handler {
	return func(w http.ResponseWriter, r *http.Request) error {
		if r.ProtoAtLeast(1, 1) {
			return stream(w, r)
		}
		conn := httpconn.Of(r)
		conn.ResetOnClose(true)
		defer conn.ResetOnClose(false)
		if err := stream(w, r); err != nil {
			return err
		}
		return http.NewResponseController(w).Flush()
	}
}
