package txn

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/work"
	"github.com/thunderdb/thunderdb/internal/vocab/opkind"
	"github.com/thunderdb/thunderdb/kv"
)

// A node with more memory may have written the journal. So a takeover reads it a few segments at a time,
// and writes back what it has rebuilt whenever that fills the cache. Those are states that the previous
// executor could have written back too.

// logReader reads the items of the journal.
type logReader struct {
	l        *Layer
	segments [][]byte // the keys of those not yet read
	tail     []byte
	buffer   []byte
	seq      uint64 // of the current record
	left     int    // its bytes that are not yet decoded
	whole    uint64 // the seq of the last record that was decoded to its end
	bytes    int    // read
}

func (e *executor) newLogReader() *logReader {
	r := &logReader{l: e.l, tail: e.journal.tail}
	for _, s := range e.journal.spans {
		for i := range s.count {
			r.segments = append(r.segments, s.key(i))
		}
	}
	return r
}

// fill reads more of the log, and reports whether there was any. The log ends at a missing segment.
func (r *logReader) fill(ctx context.Context) (more bool, err error) {
	ops := make([]kv.Op, min(len(r.segments), segmentsAtOnce))
	for i := range ops {
		ops[i] = kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: r.segments[i]}}
	}
	r.segments = r.segments[len(ops):]
	before := len(r.buffer)
	for _, result := range r.l.doAll(ctx, ops) {
		if err := readError(&result); err != nil {
			return false, err
		}
		if result.Err != nil {
			r.segments, r.tail = nil, nil
			break
		}
		r.buffer = append(r.buffer, result.Entry.Value...)
	}
	if len(r.segments) == 0 {
		r.buffer, r.tail = append(r.buffer, r.tail...), nil
	}
	r.bytes += len(r.buffer) - before
	return len(r.buffer) > before, nil
}

// next returns the next items, and none at the end of the log. They stay valid.
func (r *logReader) next(ctx context.Context) (items []item, err error) {
	for len(items) == 0 {
		if more, err := r.fill(ctx); err != nil {
			return nil, err
		} else if !more && len(r.buffer)+r.left > 0 {
			return nil, errMalformed
		} else if !more {
			break
		}
		for r.startRecord() {
			d := Decode(r.buffer[:min(r.left, len(r.buffer))])
			size, it := len(d.rest), d.item(r.seq)
			if d.Err() != nil {
				break
			}
			size -= len(d.rest)
			if items, r.buffer, r.left = append(items, it), r.buffer[size:], r.left-size; r.left == 0 {
				r.whole = r.seq
			}
		}
	}
	return items, nil
}

// startRecord decodes the header of a record if one is due, and reports whether items follow.
func (r *logReader) startRecord() bool {
	if r.left > 0 {
		return true
	}
	seq, n := binary.Uvarint(r.buffer)
	size, m := binary.Uvarint(r.buffer[max(n, 0):])
	if n > 0 && m > 0 {
		r.seq, r.left, r.buffer = seq, max(0, int(size)), r.buffer[n+m:]
	}
	return r.left > 0
}

// lastWholeRecord returns the seq up to which the journal can be replayed.
func (e *executor) lastWholeRecord(ctx context.Context) (uint64, error) {
	r := e.newLogReader()
	ops := make([]kv.Op, len(r.segments))
	for i, key := range r.segments {
		ops[i] = opkind.NewRead(key, false)
	}
	complete := true
	for part := range slices.Chunk(ops, segmentsAtOnce) {
		for _, result := range e.l.doAll(ctx, part) {
			if err := readError(&result); err != nil {
				return 0, err
			}
			complete = complete && result.Err == nil
		}
	}
	if complete {
		return e.journal.seq, nil
	}
	if err := e.reportLoss(ctx); err != nil {
		return 0, err
	}
	for {
		if items, err := r.next(ctx); errors.Is(err, errMalformed) || err == nil && len(items) == 0 {
			return r.whole, nil
		} else if err != nil {
			return 0, err
		}
	}
}

// reportLoss is called if the log is incomplete.
func (e *executor) reportLoss(ctx context.Context) error {
	if h, err := e.at.readHead(ctx); err != nil || h.epoch != e.journal.epoch { // a successor has truncated it
		return errDeposed
	}
	e.l.cfg.Logger.Error("the stores have lost part of the transaction journal; recent transactions may be incomplete")
	return nil
}

// replay applies the items that may not have been written back. It leaves the last of the claimed keys
// and the changed pages in the cache.
func (e *executor) replay(ctx context.Context) error {
	through, err := e.lastWholeRecord(ctx)
	if err != nil {
		return err
	}
	j, log, flushed := &e.journal, e.newLogReader(), map[string]bool{}
	for {
		items, err := log.next(ctx)
		if errors.Is(err, errMalformed) && through == j.seq {
			err = e.reportLoss(ctx)
		}
		if err != nil && !errors.Is(err, errMalformed) {
			return err
		}
		if len(items) == 0 {
			break
		}
		items = slices.DeleteFunc(items, func(it item) bool {
			return it.seq > through || it.seq <= j.pagesThrough || it.kind != pageItem && it.seq <= j.keysThrough
		})
		if err := e.redo(ctx, items, flushed); err != nil {
			return err
		}
	}
	if j.logged = log.bytes; len(j.spans) > 0 {
		j.spans[0].bytes = log.bytes - len(j.tail)
	}
	if e.mayHaveLostTree() {
		if err := e.empty(ctx, flushed); err != nil {
			return err
		}
	}
	for _, s := range e.cache.pages {
		if !s.dirty {
			e.cache.drop(s)
		}
	}
	return e.releaseFlushed(ctx, flushed)
}

// mayHaveLostTree reports whether a replayed page belongs to a tree whose logged header was stored already. The
// previous executor may have completed a handoff in between, and then the page must not stay cached.
func (e *executor) mayHaveLostTree() bool {
	for _, s := range e.cache.pages {
		tree, _ := splitPageKey(s.entry.Key)
		if header := e.cache.pages[string(pageKey(nil, tree, 0))]; s.dirty && header != nil && !header.dirty {
			return true
		}
	}
	return false
}

// redo loads what items refer to, and applies them. flushed collects the keys that leave the cache.
func (e *executor) redo(ctx context.Context, items []item, flushed map[string]bool) error {
	c := &e.cache
	byKey := map[string][]*item{}
	apply := func(s *slot) {
		before, dirty := s.size(), s.dirty
		for _, it := range byKey[string(s.entry.Key)] {
			it.redo(s)
		}
		if !s.page {
			c.keyBytes += s.size() - before
			return
		}
		if c.pageBytes += s.size() - before; dirty {
			c.dirtyBytes += s.size() - before
		} else if s.dirty {
			c.dirtyBytes += s.size()
		}
		if s.dirty {
			e.sweeper.observe(&s.entry)
		}
	}
	var missed misses
	for i := range items {
		if it := &items[i]; it.kind == resultItem {
			e.restoreResult(it)
		} else {
			byKey[string(it.entry.Key)] = append(byKey[string(it.entry.Key)], it)
		}
	}
	for key, its := range byKey {
		switch s, page := c.keys[key], its[0].kind == pageItem; {
		case page && c.pages[key] != nil:
			apply(c.pages[key])
		case page:
			missed.add([]byte(key), missedPage)
		case s != nil:
			apply(s)
		default:
			missed.add([]byte(key), missedKey)
		}
	}
	if err := e.load(ctx, &missed, apply, func() error { return e.flush(ctx, flushed) }); err != nil {
		return err
	}
	return e.flush(ctx, flushed)
}

func (e *executor) restoreResult(it *item) {
	s, r := e.clients.session(it.result.session), it.result.result
	s.dropResult(r.id) // it may have been carried forward
	if r.data = bytes.Clone(r.data); len(r.data) > work.Free {
		r.lease = e.l.cfg.Memory.Force(len(r.data))
	}
	s.results[r.id] = keptResult{r, it.seq, time.Now()}
}

// load adds pages and claimed keys to the cache. It calls each for them, and after for each round trip.
func (e *executor) load(ctx context.Context, missed *misses, each func(*slot), after func() error) (err error) {
	(&workspace{l: e.l}).readInSteps(ctx, missed, "", func(ops []kv.Op, results []kv.Result) bool {
		for i := range results {
			key, r := ops[i].Key, &results[i]
			if err = readError(r); err != nil {
				return false
			}
			if missed.kinds[string(key)] == missedPage {
				s := pageSlot(key, r)
				e.cache.addPage(s)
				each(s)
			} else if s, c := keySlot(key, r); c.ID.Foreign(e.at.number) {
				continue
			} else if c.ID.Epoch > e.journal.epoch {
				err = errDeposed
				return false
			} else if c.ID.Epoch != 0 {
				s.claim, s.seq = c.ID, c.Seq
				e.cache.addKey(s)
				each(s)
			}
		}
		err = after()
		return err == nil
	})
	return err
}

// flush empties the cache if it is full. Keys keep their claims, because later items may change them,
// and are added to flushed. If that is nil, they are released.
func (e *executor) flush(ctx context.Context, flushed map[string]bool) error {
	if e.cache.bytes() <= e.cacheLimit() {
		return nil
	}
	return e.empty(ctx, flushed)
}

// empty is flush for any cache. It keeps the headers that hand trees off, because their pages may not be replayed yet.
func (e *executor) empty(ctx context.Context, flushed map[string]bool) error {
	job := e.planWriteBack(true, func(*slot) bool { return flushed == nil })
	kept := job.slots[len(job.slots)-job.headers:]
	job.ops, job.headers = job.ops[:len(job.ops)-job.headers], 0
	if job.run(ctx, e.l); job.err != nil {
		return job.err
	}
	for key := range e.cache.keys {
		if flushed != nil {
			flushed[key] = true
		}
	}
	e.cache = newCache()
	for _, s := range kept {
		e.cache.addPage(s)
		e.cache.dirtyBytes += s.size()
	}
	return nil
}

// releaseFlushed loads the keys that flush has left claimed, so that they are released.
func (e *executor) releaseFlushed(ctx context.Context, flushed map[string]bool) error {
	var missed misses
	for key := range flushed {
		if e.cache.keys[key] == nil {
			missed.add([]byte(key), missedKey)
		}
	}
	return e.load(ctx, &missed, func(*slot) {}, func() error { return e.flush(ctx, nil) })
}
