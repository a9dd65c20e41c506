// Package forwarded describes a request's X-Forwarded-For header for the log. Any client can send that header, so
// nothing else may depend on it.
package forwarded

import (
	"net/http"
	"strings"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/internal/base/shorten"
)

// maxBytes keeps 100 bytes at each end of a long header. The first address claims to be the client's, and
// the last ones are from the nearest proxies, which a client must not be able to hide with padding.
const maxBytes = 203

// LogFields returns the key and value to log beside a client's address, or nil if h has no X-Forwarded-For.
func LogFields(h http.Header) []any {
	text := strings.Join(h["X-Forwarded-For"], ", ")
	if text == "" {
		return nil
	}
	return []any{"forwarded_for", hclog.Quote(shorten.To(text, maxBytes))}
}
