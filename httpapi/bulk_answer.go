package httpapi

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/ingest"
	"github.com/thunderdb/thunderdb/internal/service"
	"github.com/thunderdb/thunderdb/internal/store/validate"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

const (
	// progressInterval is the time between progress lines. Clients are guaranteed one per second.
	progressInterval = 500 * time.Millisecond
	// maxBulkError limits the bytes of an error message, which may quote a long record.
	maxBulkError = 8 << 10
)

// bulkAnswer streams the response to a bulk load: one line for each record that was not stored, and periodic
// lines with the counts so far.
type bulkAnswer struct {
	load      Load
	read, bad atomic.Int64 // the number of records read, and how many of them were invalid

	metrics *metrics
	sizes   *service.Sizes
	counted client.BulkLine // the counts already added to the metrics
	dry     bool            // a dry run, which does not change the metrics

	cancel context.CancelFunc // aborts the load
	mu     sync.Mutex         // guards the fields below
	out    *bufio.Writer
	flush  func() error
	held   *heldLines // not nil while the response must not start
	begun  bool       // a line has been written to out
	err    error      // the first write error, after which nothing more is sent
}

// bulkError is the response line for a record that was not stored.
type bulkError struct {
	Line  int64     `json:"line"`
	Error string    `json:"error"`
	Until time.Time `json:"until,omitzero"`

	TooLarge bool `json:"too_large,omitempty"`
}

func (s *Server) newBulkAnswer(w http.ResponseWriter, cancel context.CancelFunc) *bulkAnswer {
	to := s.newTimeoutWriter(w)
	return &bulkAnswer{
		metrics: s.metrics, sizes: s.service.Sizes, cancel: cancel,
		out: bufio.NewWriter(to), flush: to.controller.Flush,
	}
}

// report sends the error line for a record that was not stored. It blocks while the client is not reading, and
// sends nothing after a write has failed.
func (a *bulkAnswer) report(f node.Failure) {
	if !a.dry {
		a.sizes.Note("import", f.Err)
	}
	text, until := failure{err: f.Err, write: true, acked: f.Answered > 0, until: latestTimestamp(f.Until)}.describe()
	line := bulkError{Line: f.Line, Error: text[:min(len(text), maxBulkError)], Until: until, TooLarge: exceedsValueLimit(f.Err)}
	_ = a.write(line, false) // write aborts the load if it fails.
}

// exceedsValueLimit reports whether a record failed only because of a limit that --max-value raises.
func exceedsValueLimit(err error) bool {
	err = validate.Cause(err)
	return errors.Is(err, client.ErrTooLarge) || errors.Is(err, kv.ErrTooLarge) || errors.Is(err, ingest.ErrLongLine)
}

// warn sends a warning about the input's layout. Its counts are 0.
func (a *bulkAnswer) warn(message string) {
	_ = a.write(client.BulkLine{Warning: message}, false) // write aborts the load if it fails.
}

// reportProgress sends the counts every progressInterval until ctx is done.
func (a *bulkAnswer) reportProgress(ctx context.Context) {
	for range sleep.Ticks(ctx, progressInterval) {
		_ = a.write(a.progress(), true) // write aborts the load if it fails.
	}
}

// progress returns the load's current counts, and updates the metrics.
func (a *bulkAnswer) progress() client.BulkLine {
	now := client.BulkLine{
		// Read is loaded last, so that Stored never exceeds it.
		Stored:   a.load.Stored(),
		Failed:   a.load.Failed() + a.bad.Load(),
		Existing: a.load.Existing(),
		Read:     a.read.Load(),
	}
	if a.dry {
		return now
	}
	a.metrics.stored.Add(float64(now.Stored - a.counted.Stored))
	a.metrics.failed.Add(float64(now.Failed - a.counted.Failed))
	a.counted = now
	return now
}

// end writes the last line of the response, and returns any write error. The line has the totals if err is nil.
// Otherwise it has err and the input line at which the load was aborted.
func (a *bulkAnswer) end(line int64, err error) error {
	a.release()
	totals := a.progress()
	if err != nil {
		return a.write(bulkError{Line: line, Error: "import aborted: " + err.Error()}, true)
	}
	totals.Done = true
	return a.write(totals, true)
}

// write encodes one response line, and optionally flushes the response. A failure aborts the load, and all later
// calls return the same error.
func (a *bulkAnswer) write(line any, flush bool) error {
	text, err := json.Marshal(line)
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.err != nil {
		return a.err
	}
	if err == nil && a.held != nil {
		if !flush { // progress would be stale by the time it is sent
			a.held.add(text)
		}
		return nil
	}
	if err == nil {
		a.begun = true
		_, err = a.out.Write(append(text, '\n'))
	}
	if err == nil && flush {
		err = errors.Join(a.out.Flush(), a.flush())
	}
	if err != nil && !errors.Is(err, http.ErrNotSupported) {
		a.err = err
		a.cancel()
	}
	return a.err
}

// started reports whether the response may have begun, so that its status cannot change.
func (a *bulkAnswer) started() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.begun
}

// broken returns the error that interrupted the response, or nil.
func (a *bulkAnswer) broken() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.err
}

// addLarge adds a record that is written by its own Store function. Such a record may span several requests, and
// counts as read only in the last one.
func (a *bulkAnswer) addLarge(rec node.Record) error {
	store := rec.Store
	rec.Store = func(ctx context.Context, cond *kv.Condition) error {
		err := store(ctx, cond)
		if !errors.Is(err, node.ErrContinued) {
			a.read.Add(1)
		}
		return err
	}
	return a.load.Add(rec)
}
