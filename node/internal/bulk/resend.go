package bulk

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
)

// Records have no tickets, so a crash, a pause or a ring change can leave their outcome unknown. A load sends failed
// records again by these rules:
//
//  1. A record that has reached no replica can always be sent again.
//  2. If its outcome is unknown, a read of its key decides (resend_check.go).
//  3. A coordinator that has not answered may still run the record until its deadline. A record that overwrites waits
//     for that, or it could replace later records. For any other, only the end of the load waits.
//  4. A record is not sent again after a later record of its key.
//  5. Nothing is sent again while most of a key's replicas are down, or once any batch has used up its retries.
//     A load thus fails quickly during a long outage.

const (
	// maxRetries and retryTimeouts limit the retries of a batch. The latter is in request timeouts.
	maxRetries    = 8
	retryTimeouts = 3

	firstRetryPause = 50 * time.Millisecond
	maxRetryPause   = time.Second
)

// attempt describes one call that has sent records.
type attempt struct {
	reading  uint64    // It is [Writer.Reading] before the call.
	deadline time.Time // It is zero if nothing was sent.
}

// failedRecord is a record that may be sent again.
type failedRecord struct {
	index   int       // It is the record's position in its batch.
	unknown bool      // An attempt may have stored it.
	since   uint64    // It is the reading of the first such attempt.
	quietAt time.Time // Until then, a coordinator that has not answered may give it a version.
	closed  bool      // Its result in the batch is final.
}

// resend retries the failed records of a batch, and updates their results.
type resend struct {
	load     *Load
	batch    *batch
	all      []*failedRecord // They are in the order of the batch.
	deadline time.Time       // It is that of the last attempt.
}

func newResend(l *Load, b *batch, first attempt) *resend {
	r := &resend{load: l, batch: b, deadline: first.deadline}
	for i := range b.results {
		if !succeeded(b.results[i].Err) {
			record := &failedRecord{index: i}
			r.all = append(r.all, record)
			r.update(record, b.results[i], first)
		}
	}
	return r
}

// run returns when all records have their final results.
func (r *resend) run() {
	l := r.load
	limit := time.Now().Add(retryTimeouts * l.loader.self.Timeout)
	backoff := sleep.Backoff{First: firstRetryPause, Max: maxRetryPause}
	for retries := 0; ; {
		r.closeUnreachable()
		if len(r.open()) == 0 || l.exhausted.Load() || l.pause.paused() {
			return
		}
		if retries == maxRetries || kv.Passed(limit) {
			l.exhausted.Store(true)
			return
		}
		if !sleep.For(l.ctx, backoff.Delay(retries)) || l.wanted.Err() != nil {
			return
		}
		if slices.ContainsFunc(r.open(), r.mustWait) {
			continue
		}
		retries++
		if r.checkUnknown() {
			r.closeOvertaken()
			r.send()
		}
	}
}

// open returns the records without a final result.
func (r *resend) open() []*failedRecord {
	return slices.DeleteFunc(slices.Clone(r.all), func(record *failedRecord) bool { return record.closed })
}

func (r *resend) opOf(record *failedRecord) *kv.Op { return &r.batch.ops[record.index] }

func overwrites(op *kv.Op) bool { return op.If == nil }

// mustWait applies rule 3.
func (r *resend) mustWait(record *failedRecord) bool {
	return overwrites(r.opOf(record)) && time.Now().Before(record.quietAt)
}

// closeUnreachable gives up the records whose keys have no majority.
func (r *resend) closeUnreachable() {
	for _, record := range r.open() {
		record.closed = !r.load.loader.writer.MajorityUp(r.opOf(record).Key)
	}
}

// closeOvertaken applies rule 4.
func (r *resend) closeOvertaken() {
	open := map[int]*failedRecord{}
	for _, record := range r.open() {
		open[record.index] = record
	}
	hasLater := map[string]bool{} // These keys have a later record that is not sent again.
	for i, op := range slices.Backward(r.batch.ops) {
		if record := open[i]; record != nil {
			record.closed = hasLater[string(op.Key)]
		} else {
			hasLater[string(op.Key)] = true
		}
	}
}

// send makes another attempt at the open records.
func (r *resend) send() {
	records := r.open()
	if len(records) == 0 {
		return
	}
	ops := make([]kv.Op, len(records))
	for i, record := range records {
		ops[i] = *r.opOf(record)
	}
	results := make([]kv.Result, len(ops))
	sent := r.load.write(ops, results)
	r.deadline = later(r.deadline, sent.deadline)
	for i, record := range records {
		r.update(record, results[i], sent)
	}
}

// update records the result of an attempt.
func (r *resend) update(record *failedRecord, result kv.Result, sent attempt) {
	err := result.Err
	if err == nil || !record.unknown { // Another failure does not prove that an earlier attempt has failed.
		r.batch.results[record.index] = result
	}
	switch {
	case errors.Is(err, kv.ErrPrecondition) && record.unknown:
		// It may have met its own earlier attempt on a minority of the replicas. The next read decides.
	case !isTransient(err):
		record.closed = true
	case errors.Is(err, peer.ErrNotSent):
	case r.opOf(record).Need != 0: // A read cannot tell how many replicas have stored it.
		record.closed = true
	default:
		if !record.unknown {
			record.unknown = true
			record.since = sent.reading
		}
		if coordinatorAnswered := result.Receipt.N > 0; !coordinatorAnswered {
			record.quietAt = sent.deadline.Add(kv.MaxAhead)
		}
	}
}

// isTransient reports whether another attempt may succeed after an error.
func isTransient(err error) bool {
	return errors.Is(err, peer.ErrUnavailable) || errors.Is(err, peer.ErrOverloaded) || errors.Is(err, context.DeadlineExceeded)
}
