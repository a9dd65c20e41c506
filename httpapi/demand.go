package httpapi

import (
	"fmt"
	"net/http"
	"strings"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/store/validate"
)

// writeHeader describes a request header that changes the meaning of a write. If the route does not support the
// header, the request is rejected. Ignoring it would report success for a partial or conditional write that was
// not performed as the client asked.
type writeHeader struct {
	onKeys      bool   // PUT, PATCH and DELETE of a key support the header.
	onPut       bool   // PUT of a key supports the header.
	ignoredWith string // The header is ignored if this other header is present (RFC 9110, section 13.1).
	advice      string
}

// writeHeaders returns the headers that change the meaning of a write, by canonical name.
func writeHeaders() map[string]writeHeader {
	const (
		whole     = "partial writes are not supported; send the whole value"
		tag       = "dates are too coarse for a conditional write; send the ETag in "
		unchecked = "only Content-MD5 is verified: as a header on PUT of /v1/kv/, and as a trailer on any write with a body; remove this header"
		trailer   = "only PUT of /v1/kv/ accepts this header; remove it, or send it as a trailer of a chunked body"
		method    = "method overrides are not supported; use the HTTP method itself"
		condition = "preconditions apply only to PUT, PATCH and DELETE of /v1/kv/, and If-None-Match: * to " + bulkPath
	)
	return map[string]writeHeader{
		"Content-Range": {advice: whole},
		"Range":         {advice: whole},
		"Content-Encoding": {advice: "encoded request bodies are not supported. " +
			"To store compressed data, remove this header and set a Content-Type such as application/gzip"},

		"If-Match":            {onKeys: true, advice: condition},
		"If-None-Match":       {onKeys: true, advice: condition},
		"If-Unmodified-Since": {ignoredWith: "If-Match", advice: tag + "If-Match"},
		"If-Modified-Since":   {ignoredWith: "If-None-Match", advice: tag + "If-None-Match"},

		requestTTL:          {onKeys: true, advice: "applies only to PUT and PATCH of /v1/kv/; elsewhere, set ttl on each record"},
		"Thunderdb-Expires": {advice: "set the expiry with ThunderDB-TTL"},

		requestMD5:       {onPut: true, advice: trailer},
		"Content-Digest": {advice: unchecked},
		"Repr-Digest":    {advice: unchecked},
		"Digest":         {advice: unchecked},

		"X-Http-Method":          {advice: method},
		"X-Http-Method-Override": {advice: method},
		"X-Method-Override":      {advice: method},
	}
}

// checkWriteHeaders returns an error if a write has a header that its route does not support. onKey is true for a PUT,
// PATCH or DELETE of a key.
func (s *Server) checkWriteHeaders(r *http.Request, onKey bool) error {
	for name, values := range r.Header {
		d, found := s.writeHeaders[name]
		onThisMethod := d.onKeys || (d.onPut && r.Method == http.MethodPut)
		supported := onKey && onThisMethod
		if !found || supported || r.Header[d.ignoredWith] != nil || isSupportedValue(r, name, values) {
			continue
		}
		kind := client.ErrBadRequest
		if name == "Content-Encoding" {
			kind = client.ErrMediaType // RFC 9110, section 8.4
		}
		return validate.Errorf(kind, "%s %q: %s", name, strings.Join(values, ", "), d.advice)
	}
	return nil
}

// isSupportedValue reports whether a normally unsupported header has a value that the route can honor.
func isSupportedValue(r *http.Request, name string, values []string) bool {
	switch value := strings.Join(values, ","); name {
	case "If-None-Match": // A bulk load applies it to each record.
		return value == "*" && r.URL.Path == bulkPath
	case "Content-Encoding":
		return value == "" || strings.EqualFold(value, "identity")
	case "Content-Range": // "curl -C -" sends a range that covers the whole file.
		return value == fmt.Sprintf("bytes 0-%d/%d", r.ContentLength-1, r.ContentLength)
	}
	return false
}
