package httpapi

import (
	"bufio"
	"errors"
	"net/http"
	"time"

	"github.com/thunderdb/thunderdb/internal/ingest"
)

// streamBuffer is the buffer size of a streamed response, in bytes.
const streamBuffer = 64 << 10

// stream is a buffered response of unbounded length. The caller must finish it with out.Flush.
type stream struct {
	out  *bufio.Writer
	line []byte // a scratch buffer for building the next line
}

// newStream sets the response's Content-Type, and returns a stream that writes to w.
func (s *Server) newStream(w http.ResponseWriter, contentType []string) *stream {
	w.Header()["Content-Type"] = contentType
	return &stream{out: bufio.NewWriterSize(s.newTimeoutWriter(w), streamBuffer)}
}

// writeLine writes a line that was built in st.line, and keeps its buffer for reuse. A large buffer is dropped,
// so that it is not held while waiting for the next line.
func (st *stream) writeLine(line []byte) error {
	_, err := st.out.Write(line)
	st.line = ingest.Reuse(line)
	return err
}

// heartbeatInterval is well below the 60 s after which proxies drop a silent response.
const heartbeatInterval = 5 * time.Second

// heartbeat returns a function that sends a blank line, at most once per heartbeatInterval. An
// export that matches few keys would otherwise be silent for its whole scan.
func (s *Server) heartbeat(w http.ResponseWriter, st *stream) func() error {
	w.Header()["X-Accel-Buffering"] = []string{"no"} // Otherwise nginx would buffer the heartbeats.
	last := s.now()
	return func() error {
		if s.now().Sub(last) < heartbeatInterval {
			return nil
		}
		last = s.now()
		return errors.Join(st.out.WriteByte('\n'), st.out.Flush(), http.NewResponseController(w).Flush())
	}
}

// timeoutWriter writes a streamed response, and applies the timeout to each write separately.
type timeoutWriter struct {
	http.ResponseWriter
	controller *http.ResponseController
	timeout    time.Duration
}

func (s *Server) newTimeoutWriter(w http.ResponseWriter) timeoutWriter {
	return timeoutWriter{w, http.NewResponseController(w), s.timeouts.Stream}
}

// Write implements io.Writer.
func (p timeoutWriter) Write(b []byte) (int, error) {
	// This fails harmlessly if deadlines are not supported, as in tests.
	_ = p.controller.SetWriteDeadline(time.Now().Add(p.timeout))
	return p.ResponseWriter.Write(b)
}
