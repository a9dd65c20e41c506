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
	// progressInterval is half of what clients are promised.
	progressInterval = 500 * time.Millisecond
	// maxBulkError is how much of an error is told, in bytes. It may quote the record.
	maxBulkError = 8 << 10
)

// bulkAnswer is what a bulk load is answered with while it goes on: a line for each record
// that was not stored, and the counts now and then.
type bulkAnswer struct {
	load      Load
	read, bad atomic.Int64 // records; those of them that were not right

	metrics *metrics
	sizes   *service.Sizes
	counted client.BulkLine // what the metrics have
	dry     bool            // nothing is stored, so the metrics do not change

	cancel context.CancelFunc // ends the load
	mu     sync.Mutex         // guards what follows
	out    *bufio.Writer
	flush  func() error
	held   *heldLines // not nil while the response must not start
	begun  bool       // a line has been written to out
	err    error      // why nothing can be answered any more
}

// bulkError is the line of the answer for a record that was not stored.
type bulkError struct {
	Line  int64     `json:"line"`
	Error string    `json:"error"`
	Until time.Time `json:"until,omitzero"`

	TooLarge bool `json:"too_large,omitempty"`
}

func (s *Server) newBulkAnswer(w http.ResponseWriter, cancel context.CancelFunc) *bulkAnswer {
	to := s.patient(w)
	return &bulkAnswer{
		metrics: s.metrics, sizes: s.service.Sizes, cancel: cancel,
		out: bufio.NewWriter(to), flush: to.controller.Flush,
	}
}

// report tells the client of a record that was not stored. It waits for a client that does
// not read, and does nothing once it cannot be reached.
func (a *bulkAnswer) report(f node.Failure) {
	if !a.dry {
		a.sizes.Note("import", f.Err)
	}
	text, until := failure{err: f.Err, write: true, acked: f.Answered > 0, until: over(f.Until)}.describe()
	line := bulkError{Line: f.Line, Error: text[:min(len(text), maxBulkError)], Until: until, TooLarge: exceedsValueLimit(f.Err)}
	_ = a.write(line, false) // it ends the load
}

// exceedsValueLimit reports whether a record failed only because of a limit that --max-value raises.
func exceedsValueLimit(err error) bool {
	err = validate.Cause(err)
	return errors.Is(err, client.ErrTooLarge) || errors.Is(err, kv.ErrTooLarge) || errors.Is(err, ingest.ErrLongLine)
}

// warn sends a warning about the input's layout. Its counts are 0.
func (a *bulkAnswer) warn(message string) {
	_ = a.write(client.BulkLine{Warning: message}, false) // a failure ends the load
}

// tellProgress writes the counts at an interval, until ctx ends.
func (a *bulkAnswer) tellProgress(ctx context.Context) {
	for range sleep.Ticks(ctx, progressInterval) {
		_ = a.write(a.progress(), true) // it ends the load
	}
}

// progress returns what has come of the load so far.
func (a *bulkAnswer) progress() client.BulkLine {
	now := client.BulkLine{
		// In this order, so that no more is stored than was read.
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

// end writes the last line: the totals or, where err is not nil, why there are
// none and at which line the load ended. Its own error is one of writing.
func (a *bulkAnswer) end(line int64, err error) error {
	a.release()
	totals := a.progress()
	if err != nil {
		return a.write(bulkError{Line: line, Error: "import aborted: " + err.Error()}, true)
	}
	totals.Done = true
	return a.write(totals, true)
}

// write writes a line, and hands on all that was written where that is asked for. Where it
// fails, it ends the load, and fails from then on.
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

// broken returns why nothing can be answered any more, or nil.
func (a *bulkAnswer) broken() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.err
}

// addLarge adds a record that has Store. It counts as read in the request that decides it.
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
