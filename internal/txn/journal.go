package txn

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/thunderdb/thunderdb/internal/claim"
	"github.com/thunderdb/thunderdb/internal/feature"
	"github.com/thunderdb/thunderdb/internal/namespace"
	"github.com/thunderdb/thunderdb/kv"
)

// The journal is a log of the commits that are not yet written back. Its newest records are in the
// head, one internal key, so that a commit is one compare-and-swap. Older ones are in segments, which
// are stored before a head refers to them and never change.
var (
	headKey       = namespace.Internal.Key([]byte("txn/head"))
	segmentPrefix = namespace.Internal.Key([]byte("txn/log/")) // then the epoch and a number, big-endian
)

const (
	journalFormat = 1
	tailBytes     = 8 << 10 // of the records in the head
	segmentBytes  = 128 << 10
)

// head is the journal's commit point.
type head struct {
	// epoch names an executor, and seq its last commit. Epochs follow the clock and exceed all earlier
	// seqs, so both keep rising even if a store loses the head.
	epoch, seq uint64
	executor   string // its node, or "" after it has resigned
	unclean    bool   // keys may have claims that no executor holds
	trees      bool   // large collections may exist
	now        int64  // the time of the last commit
	lastWrite  uint64 // the last commit that changed a key or a page
	// Keys and results, and pages, need no records up to these seqs. pagesThrough is not the greater.
	keysThrough, pagesThrough uint64
	spans                     []span
	tail                      []byte
}

// span is consecutive segments, which together hold whole records.
type span struct {
	epoch, first, count uint64
	// Not stored:
	through uint64 // the seq of the last record
	bytes   int
}

func (s *span) key(i uint64) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(slices.Clone(segmentPrefix), s.epoch), s.first+i)
}

func (h *head) encode() []byte {
	e := make(Encoder, 0, 128+len(h.tail))
	for _, n := range [...]uint64{journalFormat, h.epoch, h.seq, uint64(h.now), h.lastWrite, h.keysThrough, h.pagesThrough} {
		e.Uint(n)
	}
	e.Text(h.executor)
	e.Bool(h.unclean)
	e.Bool(h.trees)
	e.Bytes(h.tail)
	for i := 0; i < len(h.spans); {
		run := h.spans[i]
		for i++; i < len(h.spans) && h.spans[i].epoch == run.epoch && h.spans[i].first == run.first+run.count; i++ {
			run.count += h.spans[i].count
		}
		e.Uint(run.epoch)
		e.Uint(run.first)
		e.Uint(run.count)
	}
	return e
}

// decodeHead returns the zero head for no data.
func decodeHead(data []byte) (h head, err error) {
	if len(data) == 0 {
		return h, nil
	}
	d := Decode(data)
	if err := feature.CheckFormat(d.Int(), journalFormat); err != nil {
		return h, fmt.Errorf("read the transaction journal: %w", err)
	}
	h = head{
		epoch: d.Uint(), seq: d.Uint(), now: int64(d.Uint()), lastWrite: d.Uint(), keysThrough: d.Uint(), pagesThrough: d.Uint(),
		executor: d.Text(), unclean: d.Bool(), trees: d.Bool(), tail: d.Bytes(),
	}
	for d.More() {
		h.spans = append(h.spans, span{epoch: d.Uint(), first: d.Uint(), count: d.Uint(), through: h.seq})
	}
	return h, d.Err()
}

func headOf(r *kv.Result) (head, error) {
	if err := readError(r); err != nil {
		return head{}, err
	}
	return decodeHead(r.Entry.Value)
}

func (l *Layer) readHead(ctx context.Context) (head, error) {
	return headOf(&l.doAll(ctx, []kv.Op{{Verb: kv.Get, Entry: kv.Entry{Key: headKey}}})[0])
}

// journal is the executor's copy of the head, with watermarks that may be ahead of the stored ones.
type journal struct {
	head
	tailThrough  uint64 // the seq of the tail's last record
	savedThrough uint64 // keysThrough as stored
	lastSegment  uint64
	garbage      []span // to delete
	bytes        int    // of all records
	logged       int    // bytes, ever
	// doubtful is set after a commit with an unknown outcome. Only a new epoch can settle it.
	doubtful bool
	receipt  kv.Receipt // of the head's last read or write
}

// monotonic hides the skew between executors' clocks, but follows a clock that is corrected.
func (j *journal) monotonic(now int64) int64 {
	if j.now > now && j.now-now <= 2*kv.MaxAhead.Milliseconds() {
		return j.now
	}
	return now
}

// verify checks that a read of the head shows this executor's epoch.
func (j *journal) verify(r *kv.Result) error {
	h, err := headOf(r)
	if err == nil && h.epoch != j.epoch {
		err = errDeposed
	}
	j.receipt = r.Receipt
	return err
}

// truncatable reports whether a commit would drop records.
func (j *journal) truncatable() bool {
	return len(j.tail) > 0 && j.tailThrough <= j.pagesThrough || len(j.spans) > 0 && j.spans[0].through <= j.pagesThrough
}

// commit is the next head.
type commit struct {
	head
	tailThrough uint64
	logged      int
	dropped     []span
	segments    []kv.Op // of its last span, if that is new
	carried     []loggedResult
}

// prepare returns the commit that appends items, which may be none, and drops what is written back.
func (e *executor) prepare(items Encoder, now int64) *commit {
	j := &e.journal
	c := &commit{head: j.head, tailThrough: j.tailThrough, carried: e.clients.carried(j)}
	c.seq, c.now, c.trees = j.seq+1, now, e.sweeper.any() || len(e.cache.pages) > 0
	if len(items) > 0 {
		c.lastWrite = c.seq
	}
	for len(c.spans) > 0 && c.spans[0].through <= c.pagesThrough {
		c.dropped, c.spans = append(c.dropped, c.spans[0]), c.spans[1:]
	}
	if c.tailThrough <= c.pagesThrough {
		c.tail = nil
	}
	for i := range c.carried {
		items.loggedResult(&c.carried[i])
	}
	if len(items) > 0 {
		tail := Encoder(c.tail) // the journal's tail is a prefix, and stays as it is
		tail.Uint(c.seq)
		tail.Bytes(items)
		c.tail, c.tailThrough, c.logged = tail, c.seq, len(tail)-len(c.tail)
	}
	if len(c.tail) > tailBytes {
		s := span{epoch: j.epoch, first: j.lastSegment + 1, through: c.tailThrough, bytes: len(c.tail)}
		for part := range slices.Chunk(c.tail, segmentBytes) {
			c.segments = append(c.segments, kv.Op{Verb: kv.Put, Blind: true, Entry: kv.Entry{Key: s.key(s.count), Value: part, ContentType: claim.Internal}})
			s.count++
		}
		j.lastSegment += s.count // never reused, because a failed write may still arrive
		c.spans, c.tail = append(c.spans, s), nil
	}
	return c
}

// spill stores a commit's segments.
func (c *commit) spill(ctx context.Context, l *Layer) error {
	if len(c.segments) == 0 {
		return nil
	}
	l.cfg.Step(StepSpill)
	return firstError(l.doAll(ctx, c.segments))
}

func firstError(results []kv.Result) error {
	for i := range results {
		if results[i].Err != nil {
			return results[i].Err
		}
	}
	return nil
}

// discard gives up a commit that was not attempted.
func (j *journal) discard(c *commit) {
	if len(c.segments) > 0 {
		j.garbage = append(j.garbage, c.spans[len(c.spans)-1])
	}
}

// commit replaces the head. After an error the executor must stop.
func (e *executor) commit(ctx context.Context, c *commit) error {
	j := &e.journal
	e.l.cfg.Step(StepCommit)
	change := &kv.Change{Func: commitFunction, Args: [][]byte{c.encode()}}
	// Shutting down does not interrupt it, which would leave its outcome unknown.
	r := e.l.doAll(context.WithoutCancel(ctx), []kv.Op{{Verb: kv.Update, Entry: kv.Entry{Key: headKey}, Change: change}})[0]
	if r.Err != nil {
		if j.doubtful = true; errors.Is(r.Err, kv.ErrRefused) {
			return errDeposed
		}
		return fmt.Errorf("commit to the transaction journal: %w", r.Err)
	}
	j.head, j.tailThrough, j.savedThrough, j.receipt = c.head, c.tailThrough, c.keysThrough, r.Receipt
	j.garbage, j.logged, j.bytes = append(j.garbage, c.dropped...), j.logged+c.logged, len(j.tail)
	for i := range j.spans {
		j.bytes += j.spans[i].bytes
	}
	for _, carried := range c.carried {
		e.clients.sessions[carried.session].results[carried.id] = keptResult{carried.result, c.seq}
	}
	e.l.stats.commits.Add(1)
	return nil
}

// takeGarbage returns the operations that delete unused segments.
func (j *journal) takeGarbage() (ops []kv.Op) {
	for _, s := range j.garbage {
		for i := range s.count {
			ops = append(ops, kv.Op{Verb: kv.Delete, Blind: true, Entry: kv.Entry{Key: s.key(i)}})
		}
	}
	j.garbage = nil
	return ops
}

func (e *executor) deleteSegments(ctx context.Context) {
	ops := e.journal.takeGarbage()
	if len(ops) == 0 {
		return
	}
	e.background.Go(func() {
		e.l.cfg.Step(StepTruncate)
		for firstError(e.l.doAll(ctx, ops)) != nil {
			if !pause(ctx, maintainEvery) {
				e.leftovers.scans.Add(1) // the next executor's scan finds them
				return
			}
		}
	})
}
