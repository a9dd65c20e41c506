package httpapi

import (
	"bufio"
	"errors"
	"net/http"
	"time"

	"github.com/thunderdb/thunderdb/internal/ingest"
)

// streamBuffer is how much of a streamed response is gathered, in bytes.
const streamBuffer = 64 << 10

// stream is a response of any length. What it has gathered is sent at the end by out.Flush.
type stream struct {
	out  *bufio.Writer
	line []byte // for use by whoever writes
}

// newStream returns a stream into w of a media type.
func (s *Server) newStream(w http.ResponseWriter, contentType []string) *stream {
	w.Header()["Content-Type"] = contentType
	return &stream{out: bufio.NewWriterSize(s.patient(w), streamBuffer)}
}

// writeLine writes a line that was made in st.line. What a long one took is let go, for the
// next may have to wait.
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
	w.Header()["X-Accel-Buffering"] = []string{"no"} // or nginx would hold the lines back
	last := s.now()
	return func() error {
		if s.now().Sub(last) < heartbeatInterval {
			return nil
		}
		last = s.now()
		return errors.Join(st.out.WriteByte('\n'), st.out.Flush(), http.NewResponseController(w).Flush())
	}
}

// patientWriter gives each write of a response as long as a stream may stand
// still.
type patientWriter struct {
	http.ResponseWriter
	controller *http.ResponseController
	timeout    time.Duration
}

func (s *Server) patient(w http.ResponseWriter) patientWriter {
	return patientWriter{w, http.NewResponseController(w), s.timeouts.Stream}
}

// Write passes b on.
func (p patientWriter) Write(b []byte) (int, error) {
	// A response that knows no deadlines, such as a test's, needs none.
	_ = p.controller.SetWriteDeadline(time.Now().Add(p.timeout))
	return p.ResponseWriter.Write(b)
}
