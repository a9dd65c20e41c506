package journal

import (
	"context"
	"errors"
	"fmt"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/storage"
)

// Record is what a commit appends to the journal.
type Record struct {
	// Items may be empty. Prepare consumes them.
	Items *format.Rope
	// Staged, unless it is nil, is stored already and has further items.
	Staged *format.Span
	// Carried has the results from the records that the commit gives up, if those are still needed.
	Carried []format.LoggedResult
	// Now and Trees become those of the head.
	Now   int64
	Trees bool
}

// Commit is a prepared head. Its segments must be stored with Spill before it is committed.
type Commit struct {
	// Carried is that of its Record.
	Carried []format.LoggedResult

	head        format.Head
	tailThrough uint64
	// logged is the size of the new record.
	logged int
	// dropped has the spans that are written back.
	dropped []format.Span
	// spilled has the new segments, if there are any, and contents what they will hold.
	spilled  format.Span
	contents *format.Rope
}

// Prepare returns the commit that appends a record, and drops the records that are written back.
func (j *Journal) Prepare(r Record) *Commit {
	c := &Commit{Carried: r.Carried, head: j.Head, tailThrough: j.tailThrough}
	h := &c.head
	h.Seq = max(j.Seq, j.floor) + 1
	h.Now = r.Now
	h.Trees = r.Trees
	c.dropWrittenBack()

	var staged format.Span
	if r.Staged != nil {
		staged = *r.Staged
	}
	items := r.Items
	if items.Len()+staged.Bytes > 0 {
		h.LastWrite = h.Seq
	}
	for i := range r.Carried {
		items.ResultItem(&r.Carried[i])
	}
	if items.Len()+staged.Bytes == 0 {
		return c
	}

	prefix := format.Encoder(h.Tail) // appending leaves the journal's own tail as it is
	prefix.Uint(h.Seq)
	prefix.Int(items.Len() + staged.Bytes)
	items.Prepend(prefix)
	c.tailThrough = h.Seq
	c.logged = items.Len() + staged.Bytes - len(h.Tail)
	if r.Staged == nil && items.Len() <= tailBytes {
		h.Tail = items.Take(tailBytes)
		return c
	}

	c.contents = items
	c.spilled = j.NewSpan(items.Len())
	c.spilled.Through = h.Seq
	h.Tail = nil
	h.Spans = append(h.Spans, c.spilled)
	if r.Staged != nil {
		staged.Through = h.Seq
		h.Spans = append(h.Spans, staged)
	}
	return c
}

func (c *Commit) dropWrittenBack() {
	h := &c.head
	for len(h.Spans) > 0 && h.Spans[0].Through <= h.PagesThrough {
		c.dropped = append(c.dropped, h.Spans[0])
		h.Spans = h.Spans[1:]
	}
	if c.tailThrough <= h.PagesThrough {
		h.Tail = nil
	}
}

// Spills reports whether the commit has new segments.
func (c *Commit) Spills() bool { return c.spilled.Count > 0 }

// ErrSegmentsDown means that a commit is too large to avoid the members that are down. Nothing was sent.
var ErrSegmentsDown = errors.New("some of its segments have no quorum")

// Spill stores the commit's new segments. Any goroutine may call it.
func (c *Commit) Spill(ctx context.Context, store *storage.Store) error {
	if !available(store.Outages.Known(), c.spilled) {
		c.spilled = format.Span{} // As garbage, they could not be deleted until the outage ends.
		return ErrSegmentsDown
	}
	return StoreSpan(ctx, store, c.spilled, c.contents)
}

// Abandon gives up a commit that was not attempted.
func (j *Journal) Abandon(c *Commit) { j.Discard(c.spilled) }

// Commit replaces the stored head, which makes the record durable. After an error the executor must stop.
func (j *Journal) Commit(ctx context.Context, c *Commit) error {
	j.store.Before(storage.StepCommit)
	// Shutting down does not interrupt the write, because that would leave its outcome unknown.
	r := j.store.Do(context.WithoutCancel(ctx), storage.CommitOp(j.number, &c.head, j.Seq))
	if r.Err != nil {
		j.Doubtful = !errors.Is(r.Err, kv.ErrFull) || r.Receipt.Answered > 0
		if errors.Is(r.Err, kv.ErrRefused) {
			return ErrDeposed
		}
		return fmt.Errorf("commit to the transaction journal: %w", r.Err)
	}
	j.Head = c.head
	j.Receipt = r.Receipt
	j.tailThrough = c.tailThrough
	j.savedThrough = c.head.KeysThrough
	j.garbage = append(j.garbage, c.dropped...)
	j.Logged += c.logged
	j.Bytes = len(j.Tail)
	for i := range j.Spans {
		j.Bytes += j.Spans[i].Bytes
	}
	return nil
}
