package httpapi

import (
	"bufio"
	"net/http"
	"time"

	"github.com/thunderdb/thunderdb/internal/httpconn"
	"github.com/thunderdb/thunderdb/internal/ingest"
	"github.com/thunderdb/thunderdb/node"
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

// visitAll calls visit for the entries of a listing, a page at a time, until
// it returns an error.
func (s *Server) visitAll(r *http.Request, req node.ListRequest, visit func(*node.Listed) error) error {
	kept := room{Conn: httpconn.Of(r)}
	defer s.memory.Free(&kept)
	for {
		page, err := s.list(r.Context(), &kept, req)
		if err != nil {
			return err
		}
		for i := range page.Entries {
			if err := visit(&page.Entries[i]); err != nil {
				return err
			}
		}
		if page.Complete {
			return nil
		}
		req.Cursor = page.Cursor
	}
}
