package txn

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/vocab/claim"
	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/internal/vocab/namespace"
	"github.com/thunderdb/thunderdb/internal/vocab/opkind"
	"github.com/thunderdb/thunderdb/kv"
)

// The journal is a log of the commits that are not yet written back. Its newest records are in the
// head, one internal key, so that a commit is one compare-and-swap. Older ones are in segments, which
// are stored before a head refers to them and never change.

// A segment's key has this prefix, its epoch, and a number that is marked with its journal, both big-endian.
var segmentPrefix = namespace.Internal.Key([]byte("txn/log/"))

// headKeys has the key of each journal's head.
var headKeys = func() (keys [claim.Journals][]byte) {
	for j := range keys {
		keys[j] = namespace.Internal.Key(fmt.Appendf(nil, "%s/%d", claim.HeadName, j))
	}
	keys[0] = namespace.Internal.Key([]byte(claim.HeadName))
	return keys
}()

const (
	journalFormat = 1
	tailBytes     = 8 << 10 // of the records in the head
	segmentBytes  = 128 << 10
	// segmentsAtOnce is how many segments are written or read together.
	segmentsAtOnce = 16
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

// span is consecutive segments, which hold whole records, or share one with the next span.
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

func (at *endpoint) readHead(ctx context.Context) (head, error) {
	return headOf(&at.l.doAll(ctx, []kv.Op{{Verb: kv.Get, Entry: kv.Entry{Key: at.headKey}}})[0])
}

// journal is the executor's copy of the head, with watermarks that may be ahead of the stored ones.
type journal struct {
	head
	number       claim.Journal
	floor        uint64 // commits count above it, because another journal may have written a page with this seq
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

// finished reports whether a successor would have nothing to do.
func (h *head) finished() bool { return !h.unclean && !h.trees && len(h.spans) == 0 }

// verify checks that a read of the head shows this executor's epoch.
func (j *journal) verify(r *kv.Result) error {
	h, err := headOf(r)
	if err == nil && h.epoch != j.epoch {
		err = errDeposed
	}
	durable := min(j.receipt.Durable, r.Receipt.Answered) // a read does not report it
	j.receipt = r.Receipt
	j.receipt.Durable = durable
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
	spilled     span // its new one, if it has any segments
	contents    *rope
	carried     []loggedResult
}

// prepare returns the commit that appends items, which may be none, and drops what is written back.
// staged, unless it is nil, is stored already and has further items.
func (e *executor) prepare(items *rope, staged *span, now int64) *commit {
	j := &e.journal
	c := &commit{head: j.head, tailThrough: j.tailThrough, carried: e.clients.carried(j)}
	c.seq, c.now, c.trees = max(j.seq, j.floor)+1, now, e.sweeper.any() || len(e.cache.pages) > 0
	var rest span
	if staged != nil {
		rest = *staged
	}
	if items.len()+rest.bytes > 0 {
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
	if items.len()+rest.bytes == 0 {
		return c
	}
	tail := Encoder(c.tail) // the journal's tail is a prefix, and stays as it is
	tail.Uint(c.seq)
	tail.Int(items.len() + rest.bytes)
	items.prepend(tail)
	if c.tailThrough, c.logged = c.seq, items.len()+rest.bytes-len(c.tail); staged == nil && items.len() <= tailBytes {
		c.tail = items.take(tailBytes)
		return c
	}
	c.spilled, c.contents = j.newSpan(items.len()), items
	c.spilled.through, rest.through = c.seq, c.seq
	if c.spans, c.tail = append(c.spans, c.spilled), nil; staged != nil {
		c.spans = append(c.spans, rest)
	}
	return c
}

// newSpan returns segments for some bytes. They are never reused, because a failed write may still arrive.
func (j *journal) newSpan(bytes int) span {
	s := span{epoch: j.epoch, first: j.number.Mark(j.lastSegment + 1), count: uint64((bytes + segmentBytes - 1) / segmentBytes), bytes: bytes}
	j.lastSegment += s.count
	return s
}

// spill stores a commit's new segments.
func (c *commit) spill(ctx context.Context, l *Layer) error {
	return c.spilled.store(ctx, l, c.contents)
}

// store writes the segments. It builds a few at a time, so that their contents are not in memory twice.
func (s *span) store(ctx context.Context, l *Layer, contents *rope) error {
	if s.count > 0 {
		l.cfg.Step(StepSpill)
	}
	for next := uint64(0); next < s.count; {
		var ops []kv.Op
		for ; next < s.count && len(ops) < segmentsAtOnce; next++ {
			ops = append(ops, opkind.NewBlind(kv.Put, kv.Entry{Key: s.key(next), Value: contents.take(segmentBytes), ContentType: claim.Internal}))
		}
		if err := firstError(l.doAll(ctx, ops)); err != nil {
			return err
		}
	}
	return nil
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
	j.garbage = append(j.garbage, c.spilled)
}

// commit replaces the head. After an error the executor must stop.
func (e *executor) commit(ctx context.Context, c *commit) error {
	j := &e.journal
	e.l.cfg.Step(StepCommit)
	change := &kv.Change{Func: commitFunction, Args: [][]byte{c.encode()}}
	if c.seq > j.seq+1 {
		change.Args = append(change.Args, binary.AppendUvarint(nil, j.seq))
	}
	// Shutting down does not interrupt it, which would leave its outcome unknown.
	r := e.l.doAll(context.WithoutCancel(ctx), []kv.Op{{Verb: kv.Update, Entry: kv.Entry{Key: e.at.headKey}, Change: change}})[0]
	if r.Err != nil {
		j.doubtful = !errors.Is(r.Err, kv.ErrFull) || r.Receipt.Answered > 0
		if errors.Is(r.Err, kv.ErrRefused) {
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
		e.clients.sessions[carried.session].results[carried.id] = keptResult{carried.result, c.seq, time.Now()}
	}
	e.l.stats.commits.Add(1)
	return nil
}

// takeGarbage returns the operations that delete unused segments.
func (j *journal) takeGarbage() (ops []kv.Op) {
	for _, s := range j.garbage {
		for i := range s.count {
			ops = append(ops, opkind.NewBlind(kv.Delete, kv.Entry{Key: s.key(i)}))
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
			if !sleep.For(ctx, maintainEvery) {
				e.leftovers.scans.Add(1) // the next executor's scan finds them
				return
			}
		}
	})
}
