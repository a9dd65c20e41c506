package client

import (
	"errors"
	"io"
	"sync"
	"sync/atomic"

	"github.com/thunderdb/thunderdb/internal/ingest"
)

// upload is the input of a bulk load. It consumes nothing until its first Read, so a request that fails before then can
// be retried on another node.
type upload struct {
	input  io.Reader
	pr     *io.PipeReader
	pw     *io.PipeWriter
	failed atomic.Pointer[error] // the error from reading input, if any

	mu        sync.Mutex // guards the fields below
	withdrawn int        // the number of attempts that may no longer read
	started   bool
}

func newUpload(input io.Reader) *upload {
	u := &upload{input: input}
	u.pr, u.pw = io.Pipe()
	return u
}

// body returns the reader for the current attempt.
func (u *upload) body() io.Reader {
	u.mu.Lock()
	defer u.mu.Unlock()
	return uploadBody{upload: u, attempt: u.withdrawn}
}

// withdraw reports whether the input is untouched. If so, the current attempt can no longer read it. A transport may
// begin to read a request's body after it has returned the response, and would take the start from the next attempt.
func (u *upload) withdraw() bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.started {
		return false
	}
	u.withdrawn++
	return true
}

// start begins to consume the input if necessary, and reports whether the attempt may read it.
func (u *upload) start(attempt int) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	if attempt < u.withdrawn {
		return false
	}
	if !u.started {
		u.started = true
		go u.copy() // Exits at the end of the input, or when the pipe is closed.
	}
	return true
}

func (u *upload) copy() {
	buf := make([]byte, 128<<10)
	for {
		n, err := u.input.Read(buf)
		if _, werr := u.pw.Write(buf[:n]); werr != nil {
			return // abandon has closed the pipe.
		}
		if err == nil {
			continue
		}
		if err != io.EOF {
			u.failed.Store(&err)
		}
		if ingest.IsDoubt(err) { // The import finishes the earlier records, so that its totals are exact.
			_ = u.pw.Close() // never fails
			return
		}
		_ = u.pw.CloseWithError(err) // never fails
		return
	}
}

// abandon makes all pending and future Reads fail.
func (u *upload) abandon() { _ = u.pr.Close() }

// readError returns the error from reading the input, or nil.
func (u *upload) readError() error {
	if err := u.failed.Load(); err != nil {
		return *err
	}
	return nil
}

// uploadBody is the request body of one attempt.
type uploadBody struct {
	upload  *upload
	attempt int
}

var errWithdrawn = errors.New("the request was withdrawn")

// Read implements io.Reader.
func (b uploadBody) Read(p []byte) (int, error) {
	if !b.upload.start(b.attempt) {
		return 0, errWithdrawn
	}
	return b.upload.pr.Read(p)
}
