package httpapi

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/shorten"
	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/service"
)

// progressInterval is the time between progress lines. Clients are guaranteed one per second.
const progressInterval = 500 * time.Millisecond

// bulkAnswer streams the response to a bulk load: one line for each record that was not stored, and periodic
// lines with the counts so far.
type bulkAnswer struct {
	load      Load
	out       *outbox
	read, bad atomic.Int64 // the number of records read, and how many of them were invalid

	metrics *metrics
	sizes   *service.Sizes
	counted client.BulkLine // the counts already added to the metrics
	dry     bool            // a dry run, which does not change the metrics

	skippedHeader string // only the goroutine that reads the records uses it
}

// bulkError is the response line for a record that was not stored.
type bulkError struct {
	Line  int64     `json:"line"`
	Error string    `json:"error"`
	Until time.Time `json:"until,omitzero"`

	TooLarge bool `json:"too_large,omitempty"`
}

func (s *Server) newBulkAnswer(w http.ResponseWriter, cancel context.CancelFunc) *bulkAnswer {
	return &bulkAnswer{out: s.newOutbox(w, cancel), metrics: s.metrics, sizes: s.service.Sizes}
}

// report sends the error line for a record that was not stored. It may block while the client reads slowly.
func (a *bulkAnswer) report(f node.Failure) {
	if !a.dry {
		a.sizes.Note("import", f.Err)
	}
	text, until := failure{err: f.Err, write: true, acked: f.Answered > 0, until: latestTimestamp(f.Until)}.describe()
	line := bulkError{Line: f.Line, Error: text, Until: until, TooLarge: service.ExceedsValueLimit(f.Err)}
	a.out.addError(encodeLine(line))
}

// reportProgress sends the counts every progressInterval until ctx is done.
func (a *bulkAnswer) reportProgress(ctx context.Context) {
	for range sleep.Ticks(ctx, progressInterval) {
		a.out.addProgress(encodeLine(a.progress()))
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
	totals := a.progress()
	if err != nil {
		return a.out.end(encodeLine(bulkError{Line: line, Error: "import aborted: " + shorten.Error(err)}))
	}
	totals.Done = true
	totals.SkippedHeader = a.skippedHeader
	return a.out.end(encodeLine(totals))
}

// bulkRefused is the last line of an import that its token no longer allows, or whose input is in doubt.
type bulkRefused struct {
	Error   string         `json:"error"`
	Problem client.Problem `json:"problem"`
}

// endRefused writes the final counts and then the reason, and returns any write error. They are separate lines, because
// clients take no counts from a line with an error.
func (a *bulkAnswer) endRefused(p client.Problem) error {
	counts := append(encodeLine(a.progress()), '\n')
	reason := encodeLine(bulkRefused{Error: "import aborted: " + p.Detail, Problem: p})
	return a.out.end(append(counts, reason...))
}

func encodeLine[T bulkError | bulkRefused | client.BulkLine](line T) []byte {
	text, _ := json.Marshal(line) // These types always encode.
	return text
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
