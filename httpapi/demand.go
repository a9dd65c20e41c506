package httpapi

import (
	"fmt"
	"net/http"
	"strings"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/store/validate"
)

// demand is a header that changes what a write means. One that is not honoured is
// refused and never ignored: who sends a part of a value, or asks for a write only if
// nothing has changed, must not be told that the write was done.
type demand struct {
	onKeys bool   // honoured by PUT, PATCH and DELETE of a key
	beside string // a header beside which RFC 9110, section 13.1, has this one ignored
	advice string
}

// demands returns them by their canonical names.
func demands() map[string]demand {
	const (
		whole     = "partial writes are not supported; send the whole value"
		tag       = "dates are too coarse for a conditional write; send the ETag in "
		unchecked = "digests are not verified; remove this header"
		method    = "method overrides are not supported; use the HTTP method itself"
		condition = "preconditions apply only to PUT, PATCH and DELETE of /v1/kv/, and If-None-Match: * to " + bulkPath
	)
	return map[string]demand{
		"Content-Range": {advice: whole},
		"Range":         {advice: whole},
		"Content-Encoding": {advice: "encoded request bodies are not supported. " +
			"To store compressed data, remove this header and set a Content-Type such as application/gzip"},

		"If-Match":            {onKeys: true, advice: condition},
		"If-None-Match":       {onKeys: true, advice: condition},
		"If-Unmodified-Since": {beside: "If-Match", advice: tag + "If-Match"},
		"If-Modified-Since":   {beside: "If-None-Match", advice: tag + "If-None-Match"},

		requestTTL:          {onKeys: true, advice: "applies only to PUT and PATCH of /v1/kv/; elsewhere, set ttl on each record"},
		"Thunderdb-Expires": {advice: "set the expiry with ThunderDB-TTL"},

		"Content-Md5":    {advice: unchecked},
		"Content-Digest": {advice: unchecked},
		"Repr-Digest":    {advice: unchecked},
		"Digest":         {advice: unchecked},

		"X-Http-Method":          {advice: method},
		"X-Http-Method-Override": {advice: method},
		"X-Method-Override":      {advice: method},
	}
}

// checkDemands returns an error for a write that asks for what is not done here. onKey
// says that it is a PUT, PATCH or DELETE of a key.
func (s *Server) checkDemands(r *http.Request, onKey bool) error {
	for name, values := range r.Header {
		d, found := s.demands[name]
		if !found || onKey && d.onKeys || r.Header[d.beside] != nil || harmless(r, name, values) {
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

// harmless reports whether a demand asks for no more than what is done anyway.
func harmless(r *http.Request, name string, values []string) bool {
	switch value := strings.Join(values, ","); name {
	case "If-None-Match": // of each record
		return value == "*" && r.URL.Path == bulkPath
	case "Content-Encoding":
		return value == "" || strings.EqualFold(value, "identity")
	case "Content-Range": // curl -C - says so of a whole file
		return value == fmt.Sprintf("bytes 0-%d/%d", r.ContentLength-1, r.ContentLength)
	}
	return false
}
