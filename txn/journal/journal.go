// Package journal is an executor's log of the commits that are not yet written back.
//
// The newest records are in the head, one internal key, so that a commit is one compare-and-swap. Older ones are
// in segments, which are stored before a head refers to them, and never change.
//
// The package also replays the log after a takeover (replay.go), writes its values back to their keys
// (writeback_writer.go), and estimates the space that is left for them (space.go).
package journal

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"github.com/thunderdb/thunderdb/internal/base/invariant"
	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/storage"
)

// tailBytes is the most that the head holds of records.
const tailBytes = 8 << 10

// ErrDeposed is returned once the head has another epoch.
var ErrDeposed = errors.New("another node has become the transaction executor")

// Journal is one epoch's copy of the head. It is not safe for concurrent use.
type Journal struct {
	// Head is the last commit, except that KeysThrough and PagesThrough may be ahead of the stored ones.
	format.Head
	// Bytes is the size of the records, and Logged that of all records in this epoch, including dropped ones.
	Bytes, Logged int
	// Doubtful is set after a commit with an unknown outcome. Only a new epoch can settle it.
	Doubtful bool
	// Receipt is that of the head's last read or write.
	Receipt kv.Receipt

	store  *storage.Store
	number claim.Journal
	// floor is the highest seq of a page that was read. Another journal may have written it.
	floor uint64
	// tailThrough is the seq of the tail's last record.
	tailThrough uint64
	// savedThrough is KeysThrough as it is stored.
	savedThrough uint64
	// lastSegment counts the segments of this epoch.
	lastSegment uint64
	// garbage has the segments that no head refers to, and that are yet to be deleted.
	garbage []format.Span
}

// New returns the journal of an executor that is about to replace the one in a head.
func New(store *storage.Store, number claim.Journal, replaced *format.Head) *Journal {
	return &Journal{store: store, number: number, Head: format.Head{Epoch: replaced.Epoch, Executor: replaced.Executor}}
}

// Number returns the journal's number.
func (j *Journal) Number() claim.Journal { return j.number }

// Fence raises the epoch, so that no earlier executor can commit, and names a node as the executor. It reports
// whether the previous executor may have left claims behind.
func (j *Journal) Fence(ctx context.Context, executor string) (unclean bool, err error) {
	j.store.Before(storage.StepFence)
	r := j.store.Do(ctx, storage.FenceOp(j.number, j.Epoch, executor))
	if r.Err != nil {
		return false, fmt.Errorf("take over the transaction journal: %w", r.Err)
	}
	h, err := format.DecodeHead(r.Entry.Value)
	if err != nil {
		return false, err
	}
	if invariant.Enabled && (h.Epoch <= j.Epoch || h.Epoch <= h.KeysThrough) {
		invariant.Violated("a takeover raises the epoch above all earlier epochs and commits",
			"journal %d went from epoch %d to %d, and is written back through %d", j.number, j.Epoch, h.Epoch, h.KeysThrough)
	}
	j.Head = h
	j.Unclean = true
	j.Tail = bytes.Clone(h.Tail)
	j.Receipt = r.Receipt
	j.tailThrough = h.Seq
	j.savedThrough = h.KeysThrough
	return h.Unclean, nil
}

// Verify returns an error unless a read of the head shows this executor's epoch.
func (j *Journal) Verify(r *kv.Result) error {
	durable := min(j.Receipt.Durable, r.Receipt.Answered) // a read does not report it
	j.Receipt = r.Receipt
	j.Receipt.Durable = durable

	h, err := storage.HeadOf(r)
	if err == nil && h.Epoch != j.Epoch {
		return ErrDeposed
	}
	return err
}

// Monotonic returns the time for a commit. It hides the skew between executors' clocks, but follows a clock that
// is corrected.
func (j *Journal) Monotonic(now int64) int64 {
	if j.Now > now && j.Now-now <= 2*kv.MaxAhead.Milliseconds() {
		return j.Now
	}
	return now
}

// StayAbove makes all later commits have a seq above that of a page.
func (j *Journal) StayAbove(seq uint64) { j.floor = max(j.floor, seq) }

// Truncatable reports whether a commit would drop records.
func (j *Journal) Truncatable() bool {
	if len(j.Tail) > 0 && j.tailThrough <= j.PagesThrough {
		return true
	}
	return len(j.Spans) > 0 && j.Spans[0].Through <= j.PagesThrough
}

// GivesUpResults reports whether the next commit stores a higher KeysThrough. It must then log again the results
// up to that seq which are still needed.
func (j *Journal) GivesUpResults() bool { return j.KeysThrough != j.savedThrough }

// Check checks the head against its earlier state, which is zero the first time. It is for test builds.
func (j *Journal) Check(was *format.Head) {
	if j.PagesThrough > j.KeysThrough || j.KeysThrough > j.Seq {
		invariant.Violated("PagesThrough <= KeysThrough <= Seq", "%d, %d, %d", j.PagesThrough, j.KeysThrough, j.Seq)
	}
	if was.Epoch != 0 && j.Epoch != was.Epoch {
		invariant.Violated("an executor keeps its epoch", "from %d to %d", was.Epoch, j.Epoch)
	}
	invariant.OnlyRises("the journal's Seq", was.Seq, j.Seq)
	invariant.OnlyRises("the journal's LastWrite", was.LastWrite, j.LastWrite)
	invariant.OnlyRises("the journal's KeysThrough", was.KeysThrough, j.KeysThrough)
	invariant.OnlyRises("the journal's PagesThrough", was.PagesThrough, j.PagesThrough)
}
