package client

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"
)

// A proxy may present a truncated export as a complete response. So the client sends
// headerEndMarker, and a node that echoes it ends the export with the line endMarker.
// That node also sends blank lines as heartbeats. With headerErrorMarker, it may end a failed export
// with a line that starts with errorMarker and holds a Problem.
const (
	headerEndMarker   = "ThunderDB-End-Marker"
	endMarker         = `{"done":true}` + "\n"
	headerErrorMarker = "ThunderDB-Error-Marker"
	errorMarker       = `{"error":`
)

var errTruncated = fmt.Errorf("the export was truncated: %w", io.ErrUnexpectedEOF)

// stallTimeout is how long an export or import waits for the node to send anything.
const stallTimeout = 5 * time.Minute

var errStalled = fmt.Errorf("%w: the node sent nothing for %v", ErrTimeout, stallTimeout)

// watchedReader runs a timer during each Read, so that a slow consumer does not count as a stall.
type watchedReader struct {
	body  io.Reader
	stall *time.Timer
	limit time.Duration
}

// Read implements io.Reader.
func (r watchedReader) Read(p []byte) (int, error) {
	r.stall.Reset(r.limit)
	defer r.stall.Stop()
	return r.body.Read(p)
}

// exportReader yields the records of an export without the end marker. It returns io.EOF only
// if the export is complete.
type exportReader struct {
	body    *bufio.Reader
	marked  bool   // the node sends an end marker; it does not if a proxy has removed the request's header
	midLine bool   // the data so far does not end with a newline
	pending []byte // read from body, not yet returned
	err     error
}

// Read implements io.Reader.
func (r *exportReader) Read(p []byte) (n int, err error) {
	for n < len(p) {
		if len(r.pending) == 0 {
			if r.err != nil || (n > 0 && !r.lineBuffered()) {
				return n, r.err
			}
			r.readLine()
		}
		copied := copy(p[n:], r.pending)
		n += copied
		r.pending = r.pending[copied:]
	}
	return n, nil
}

// wasCut reports whether the export has ended early without a reason from the node.
func (r *exportReader) wasCut() bool {
	_, isExplained := errors.AsType[*Problem](r.err)
	return r.err != nil && !errors.Is(r.err, io.EOF) && !isExplained
}

// lineBuffered reports whether readLine can return without blocking.
func (r *exportReader) lineBuffered() bool {
	buffered, _ := r.body.Peek(r.body.Buffered())
	return bytes.IndexByte(buffered, '\n') >= 0
}

func (r *exportReader) readLine() {
	line, err := r.body.ReadSlice('\n')
	switch {
	case !r.midLine && string(line) == endMarker:
		r.err = io.EOF
	case !r.midLine && err == nil && bytes.HasPrefix(line, []byte(errorMarker)):
		var doc struct{ Error Problem }
		r.err = json.Unmarshal(line, &doc)
		if r.err == nil {
			r.err = &doc.Error
		}
	case !r.midLine && string(line) == "\n": // a heartbeat
	case err == nil, errors.Is(err, bufio.ErrBufferFull):
		r.pending = line
		r.midLine = err != nil
	case errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, io.EOF) && (r.marked || r.midLine || len(line) > 0):
		r.err = errTruncated
	default:
		r.err = err
	}
}
