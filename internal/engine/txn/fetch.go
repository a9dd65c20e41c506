package txn

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"

	"github.com/thunderdb/thunderdb/internal/base/work"
	"github.com/thunderdb/thunderdb/internal/vocab/claim"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
)

const (
	// maxPageBytes is the size of the largest page.
	maxPageBytes = 96 << 10
	// maxWindow bounds the bytes of one round trip, and batchReadBytes those that a batch fetches.
	maxWindow, batchReadBytes = 128 << 20, 32 << 20
)

// misses are the keys and pages to fetch, in the order in which they were asked for.
type misses struct {
	order []string
	kinds map[string]miss
}

func (m *misses) len() int { return len(m.order) }

// add reports whether a key is new.
func (m *misses) add(key []byte, what miss) bool {
	if m.kinds[string(key)] != 0 {
		return false
	}
	if m.kinds == nil {
		m.kinds = map[string]miss{}
	}
	name := string(key)
	m.kinds[name], m.order = what, append(m.order, name)
	return true
}

// truncate keeps the first n.
func (m *misses) truncate(n int) {
	for _, key := range m.order[min(n, m.len()):] {
		delete(m.kinds, key)
	}
	m.order = m.order[:min(n, m.len())]
}

// shuffled returns all in random order, except that needed comes first unless it is "".
func (m *misses) shuffled(needed string) []string {
	keys := slices.Clone(m.order)
	rand.Shuffle(len(keys), func(i, j int) { keys[i], keys[j] = keys[j], keys[i] })
	if at := slices.Index(keys, needed); at > 0 {
		keys[0], keys[at] = keys[at], keys[0]
	}
	return keys
}

// window returns how many bytes one round trip may read.
func (l *Layer) window() int { return min(l.cfg.Memory.Capacity()/4, maxWindow) }

// readInSteps reads keys and pages, and passes the results of each round trip to visit until that
// returns false. The size of a value shows only once it is read. So the first step assumes the largest
// values, and the next ones grow while values prove small. That needs the keys in random order.
//
// If values may exceed usualValue, the steps would be small. So they assume that size, and the node leaves
// reads undone if it proves wrong.
func (w *workspace) readInSteps(ctx context.Context, m *misses, needed string, visit func([]kv.Op, []kv.Result) bool) {
	const growth, usualValue = 8, 1 << 20
	window, keys := w.l.window(), slices.DeleteFunc(m.shuffled(needed), func(key string) bool { return w.failed[key] != nil })
	largest, stepCtx := w.l.cfg.MaxValue, ctx
	if largest > usualValue {
		largest, stepCtx = usualValue, work.WithHolder(ctx, &work.Holder{MaxRead: window / growth})
	}
	for allowed := window; len(keys) > 0; {
		var ops []kv.Op
		worst := 0
		for ; len(keys) > 0 && len(ops) < 3*chunkOps && worst < allowed; keys = keys[1:] {
			if ops = append(ops, readOp([]byte(keys[0]))); m.kinds[keys[0]] == missedKey {
				worst += largest
			} else {
				worst += maxPageBytes
			}
		}
		results, size := w.l.doAll(stepCtx, ops), 1
		var undone []string
		for i, r := range results {
			if size += len(r.Entry.Value); errors.Is(r.Err, peer.ErrLater) && stepCtx != ctx {
				undone = append(undone, string(ops[i].Key))
			} else {
				ops[i-len(undone)], results[i-len(undone)] = ops[i], r
			}
		}
		if done := len(ops) - len(undone); !visit(ops[:done], results[:done]) {
			return
		}
		if undone != nil {
			keys, largest, stepCtx, worst = append(undone, keys...), w.l.cfg.MaxValue, ctx, 0
		}
		allowed = max(window, worst*min(growth, window/size))
	}
}

func (w *workspace) fail(key []byte, err error) {
	if w.failed == nil {
		w.failed = map[string]error{}
	}
	if !errors.Is(err, ErrTooLarge) && !errors.Is(err, errLocked) && !isForeign(err) {
		err = notApplied(err)
	}
	w.failed[string(key)] = err
}

// exhausted reports whether the batch has fetched all that it may for clients.
func (b *batch) exhausted() bool { return b.readBytes > min(b.l.window(), batchReadBytes) }

// fetchFor fetches what a run has missed, or returns why the run must end instead.
func (b *batch) fetchFor(tx *Tx, needed string) error {
	_, own := tx.meter.(unmetered)
	switch {
	case b.exhausted() && !own:
		return errLong
	case !b.exhausted() && !tx.patient:
		return errMissed
	}
	done, err := tx.meter.fetching()
	defer done()
	if err == nil {
		b.fetch(tx.ctx, needed, own && b.exhausted())
	}
	return err
}

// fetch reads the keys and pages that programs have missed. Unless all are required, it stops once the
// batch is exhausted.
func (b *batch) fetch(ctx context.Context, needed string, all bool) {
	b.finishReleases(ctx, b.missed.order)
	b.cache.trim(b.e.cacheLimit())
	b.readInSteps(ctx, &b.missed, needed, func(ops []kv.Op, results []kv.Result) bool {
		for i := range results {
			b.fetched(ops[i].Key, &results[i])
		}
		return all || !b.exhausted()
	})
	b.missed.truncate(0)
}

// fetched adds what a read has found to the cache.
func (b *batch) fetched(key []byte, r *kv.Result) {
	c := b.cache
	b.readBytes += len(r.Entry.Value)
	switch err := readError(r); {
	case err != nil:
		b.fail(key, err)
	case b.missed.kinds[string(key)] == missedPage:
		if c.pages[string(key)] == nil { // unless a program has overwritten it meanwhile
			b.fetchedPage(pageSlot(key, r))
		}
	case c.keys[string(key)] == nil: // unless a background run has supplied it meanwhile
		s, found := keySlot(key, r)
		if found.ID.Foreign(b.journal) {
			b.fail(key, &foreignError{item: string(key), holder: claim.Marked(found.ID.Number)})
			return
		}
		s.fetched = c.batch
		c.addKey(s)
		b.newestEpoch = max(b.newestEpoch, found.ID.Epoch)
	}
}

func (b *batch) fetchedPage(s *slot) {
	if tree := headerOf(s.entry.Key); tree != 0 {
		if f := foreignTree(&s.entry, b.journal); f != nil {
			b.fail(s.entry.Key, f)
			return
		}
		b.e.sweeper.learn(&s.entry)
	}
	b.e.journal.floor = max(b.e.journal.floor, s.seq)
	s.touched = b.cache.attempt
	if b.cache.addPage(s); s.entry.Deleted {
		b.absent = append(b.absent, s)
	}
}

// forgetAbsent drops the pages that the batch has found missing. A late write may restore one, which must then be freed.
func (b *batch) forgetAbsent() {
	for _, s := range b.absent {
		if !s.dirty {
			b.cache.drop(s)
		}
	}
}

// finishReleases makes sure that keys are no longer being released, or have failed.
func (b *batch) finishReleases(ctx context.Context, keys []string) {
	var ops []kv.Op
	for _, key := range keys {
		if s := b.cache.keys[key]; s != nil && s.releasing {
			ops = append(ops, writeBackOp(s))
		}
	}
	for i, r := range b.l.doAll(ctx, ops) {
		if r.Err != nil {
			b.fail(ops[i].Key, r.Err)
		} else {
			delete(b.cache.keys, string(ops[i].Key))
		}
	}
}
