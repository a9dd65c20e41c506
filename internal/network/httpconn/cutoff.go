package httpconn

import (
	"net/http"
	"sync"
	"sync/atomic"
	"time"
)

// Cutoff is an http.ResponseWriter whose request another goroutine can cut off, even while the handler waits for its
// client. Reads of the body then fail at once. Writes may still block for a limited time in total, so that the handler can
// explain why the request has ended. The handler can no longer change either deadline.
//
// The zero value is ready for Begin, and can be used again after End.
type Cutoff struct {
	http.ResponseWriter // It is nil between requests, and changes only while mu is held.

	isCut atomic.Bool // It changes only while mu is held.

	mu    sync.Mutex    // guards the fields below, and the deadlines
	left  time.Duration // how long writes may still block
	since time.Time     // when the current write began to count against left
}

// Begin starts a request whose response goes to w.
func (c *Cutoff) Begin(w http.ResponseWriter) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ResponseWriter = w
}

// Cut cuts off the request, and lets its writes block for grace in total. It must be called between Begin and End, and
// only once.
func (c *Cutoff) Cut(grace time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.isCut.Store(true)
	c.left = grace
	c.startClock()
	_ = c.controller().SetReadDeadline(c.since) // This fails harmlessly if deadlines are not supported.
}

// IsCut reports whether Cut was called for the current request.
func (c *Cutoff) IsCut() bool { return c.isCut.Load() }

// End finishes a request, after its handler's last write.
func (c *Cutoff) End() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.IsCut() {
		c.startClock() // net/http has yet to flush its buffer.
		c.isCut.Store(false)
	}
	c.ResponseWriter = nil
}

// WriteHeader implements http.ResponseWriter.
func (c *Cutoff) WriteHeader(status int) {
	if c.IsCut() {
		c.Header().Set("Connection", "close") // After a failed read, net/http cannot use the connection again.
	}
	c.ResponseWriter.WriteHeader(status)
}

// Write implements http.ResponseWriter.
func (c *Cutoff) Write(p []byte) (int, error) {
	c.beforeWrite()
	defer c.afterWrite()
	return c.ResponseWriter.Write(p)
}

// FlushError serves http.ResponseController.
func (c *Cutoff) FlushError() error {
	c.beforeWrite()
	defer c.afterWrite()
	return c.controller().Flush()
}

// SetReadDeadline serves http.ResponseController.
func (c *Cutoff) SetReadDeadline(t time.Time) error {
	return c.setDeadline((*http.ResponseController).SetReadDeadline, t)
}

// SetWriteDeadline serves http.ResponseController.
func (c *Cutoff) SetWriteDeadline(t time.Time) error {
	return c.setDeadline((*http.ResponseController).SetWriteDeadline, t)
}

// Unwrap serves http.ResponseController.
func (c *Cutoff) Unwrap() http.ResponseWriter { return c.ResponseWriter }

func (c *Cutoff) setDeadline(set func(*http.ResponseController, time.Time) error, t time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.IsCut() || c.ResponseWriter == nil {
		return nil
	}
	return set(c.controller(), t)
}

func (c *Cutoff) beforeWrite() {
	if !c.IsCut() {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.startClock()
}

func (c *Cutoff) afterWrite() {
	if !c.IsCut() {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.left -= time.Since(c.since)
}

// startClock gives the next write, or the one in progress, the time that is left. The caller must hold mu.
func (c *Cutoff) startClock() {
	c.since = time.Now()
	_ = c.controller().SetWriteDeadline(c.since.Add(c.left)) // This fails harmlessly if deadlines are not supported.
}

func (c *Cutoff) controller() *http.ResponseController {
	return http.NewResponseController(c.ResponseWriter)
}
