package httpapi

import (
	"bytes"
	"net/http"
	"strings"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/network/byterange"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/service"
)

// selects reports whether a read has a precondition or a Range header.
func selects(h http.Header) bool {
	for _, name := range []string{"If-Match", "If-None-Match", "If-Modified-Since", "If-Unmodified-Since", "Range"} {
		if h[name] != nil {
			return true
		}
	}
	return false
}

// writeSelected responds to a conditional or range read with 200, 206, 304, 412 or 416, following RFC 9110,
// sections 13 and 14.
func (s *Server) writeSelected(w http.ResponseWriter, r *http.Request, e *kv.Entry) error {
	for _, name := range []string{"If-Match", "If-None-Match"} {
		if lines := r.Header[name]; len(lines) > 1 { // http.ServeContent reads only the first line.
			r.Header[name] = []string{strings.Join(lines, ", ")}
		}
	}
	dropAmbiguousDates(r.Header, e.Version.Wall())
	byterange.Normalize(r.Header, len(e.Value))
	part := &selection{to: w, header: http.Header{"Content-Type": contentType(e), "Etag": {service.ETag(e.Version)}}}
	// For a multipart range, ServeContent's goroutine may still read the value after this function returns, when
	// the entry's buffer is reused.
	value := bytes.Clone(e.Value)
	http.ServeContent(part, r, "", e.Version.Wall(), bytes.NewReader(value))
	switch part.status {
	case http.StatusPreconditionFailed:
		return kv.ErrPrecondition
	case http.StatusRequestedRangeNotSatisfiable:
		return client.ErrRange
	}
	return nil
}

// dropAmbiguousDates removes the headers by which a date would identify a value that was written at modified. The client's
// copy may be from an earlier write in the same second, so only a later date proves that it is current.
func dropAmbiguousDates(h http.Header, modified time.Time) {
	if since, isDate := headerDate(h, "If-Modified-Since"); isDate && since.Unix() == modified.Unix() {
		h.Del("If-Modified-Since")
	}
	if _, isDate := headerDate(h, "If-Range"); isDate {
		h.Del("Range")
	}
}

// headerDate returns the date in a header, and whether it has one.
func headerDate(h http.Header, name string) (time.Time, bool) {
	text := h.Get(name)
	if text == "" { // A failed parse allocates.
		return time.Time{}, false
	}
	date, err := http.ParseTime(text)
	return date, err == nil
}

// selection is the http.ResponseWriter passed to http.ServeContent. It forwards only the content and range
// headers, because the others are already set. It discards error responses, so that the caller can send a problem
// document instead.
type selection struct {
	to     http.ResponseWriter
	header http.Header
	status int
}

// Header implements http.ResponseWriter.
func (s *selection) Header() http.Header { return s.header }

// WriteHeader implements http.ResponseWriter.
func (s *selection) WriteHeader(status int) {
	s.status = status
	for _, name := range []string{"Accept-Ranges", "Content-Length", "Content-Range", "Content-Type"} {
		if values := s.header[name]; values != nil {
			s.to.Header()[name] = values
		}
	}
	if status < http.StatusBadRequest {
		s.to.WriteHeader(status)
	}
}

// Write implements http.ResponseWriter.
func (s *selection) Write(p []byte) (int, error) {
	if s.status >= http.StatusBadRequest {
		return len(p), nil
	}
	return s.to.Write(p)
}
