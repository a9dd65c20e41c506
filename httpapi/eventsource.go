package httpapi

import (
	"encoding/json"
	"net/http"
	"strings"

	"github.com/thunderdb/thunderdb/internal/base/charset"
	"github.com/thunderdb/thunderdb/service/watch"
)

const eventStreamType = "text/event-stream"

// isEventSource reports whether a request for a watch may come from a browser's EventSource. The Go
// client and the console send no such Accept header.
func isEventSource(to *route, r *http.Request) bool {
	return to.path == watchPath && r.Method == http.MethodGet && strings.EqualFold(r.Header.Get("Accept"), eventStreamType)
}

// failEventSource reports a temporary failure as a stream of one error event, because an EventSource
// never reconnects after a status other than 200.
func (s *Server) failEventSource(w http.ResponseWriter, r *http.Request, err error) {
	p := s.problem(r, asFailure(err))
	data, err := json.Marshal(p)
	if !p.Retryable || err != nil {
		s.writeProblem(w, p.Status, p.Code, p)
		return
	}
	event := "retry: 1000\nevent: error\n"
	// By the HTML standard, a first event without an id clears the client's last one.
	if cursor, err := watch.ParseCursor(r.Header.Get("Last-Event-ID")); err == nil {
		event += "id: " + cursor.String() + "\n"
	}
	w.Header().Set("Content-Type", eventStreamType)
	s.write(w, []byte(event+"data: "+string(charset.AppendASCII(nil, data))+"\n\n"))
}
