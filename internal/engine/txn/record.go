package txn

import (
	"github.com/thunderdb/thunderdb/kv"
)

// A record is its commit's seq and a string of items, each of which starts with its kind:
//
//	key     key, claim, base, entry without its value, delta
//	page    key, base, whether it is deleted, delta
//	result  session, request ID, status, answer
//
// The delta applies to the state that commit base has left. wholeValue means that it needs none.
const (
	keyItem    = 'k'
	pageItem   = 'p'
	resultItem = 'r'

	wholeValue = 1 // no seq is that low, and a new claim has 0
)

// loggedResult is the result of a request that wrote, which must survive its executor.
type loggedResult struct {
	session uint64
	result
}

func (e *rope) loggedResult(r *loggedResult) {
	e.Uint(resultItem)
	e.Uint(r.session)
	e.Uint(r.id)
	e.Uint(uint64(r.status))
	e.Int(r.answer().Len())
	e.extend(r.data)
	for _, part := range r.tail {
		e.extend(part)
	}
}

// record returns the items of an attempt, which are none if it wrote nothing.
func (b *batch) record() *rope {
	items := b.changes()
	for i := range b.outcomes {
		if o := &b.outcomes[i]; o.wrote && o.block == nil {
			items.loggedResult(&loggedResult{o.session.id, o.result})
		}
	}
	return items
}

// changes returns the items for the keys and pages that are written, unless they are staged.
func (w *workspace) changes() *rope {
	items := new(rope)
	for _, s := range w.keys {
		if s.next == nil || s.staged == w.cache.attempt {
			continue
		}
		items.Uint(keyItem)
		items.Bytes(s.entry.Key)
		items.Uint(s.claim.Epoch)
		items.Uint(s.claim.Number)
		items.Uint(s.seq)
		described := *s.next
		described.Value = nil
		items.Entry(&described)
		items.delta(s.entry.Value, s.next.Value)
	}
	for _, s := range w.pages {
		if s.staged == w.cache.attempt {
			continue
		}
		base, old := s.seq, s.entry.Value
		if s.entry.Deleted || s.next.Deleted {
			base, old = wholeValue, nil
		}
		items.Uint(pageItem)
		items.Bytes(s.entry.Key)
		items.Uint(base)
		items.Bool(s.next.Deleted)
		items.delta(old, s.next.Value)
	}
	return items
}

// item is a logged change of a key or a page, or a result.
type item struct {
	kind          uint64
	seq, base     uint64
	epoch, number uint64   // of the claim
	entry         kv.Entry // without the value
	delta         Decoder
	result        loggedResult
}

func (d *Decoder) item(seq uint64) item {
	it := item{kind: d.Uint(), seq: seq}
	switch it.kind {
	case resultItem:
		it.result = loggedResult{d.Uint(), d.result()}
		return it
	case keyItem:
		key := d.Bytes()
		it.epoch, it.number, it.base, it.entry = d.Uint(), d.Uint(), d.Uint(), d.Entry()
		it.entry.Key = key
	case pageItem:
		it.entry.Key, it.base, it.entry.Deleted = d.Bytes(), d.Uint(), d.Bool()
	default:
		d.fail()
	}
	it.delta = *d
	d.skipDelta()
	return it
}

// redo applies an item to a slot if it is the slot's next change. The store may already have it.
func (it *item) redo(s *slot) {
	if it.base == wholeValue && it.seq <= s.seq || it.base != wholeValue && it.base != s.seq {
		return
	}
	if it.kind == keyItem && (s.claim.Epoch != it.epoch || s.claim.Number != it.number) {
		return // a blind write has replaced the claim
	}
	if value, ok := it.delta.patch(s.entry.Value); ok {
		it.entry.Key, it.entry.Value = s.entry.Key, value
		s.entry, s.seq, s.dirty = it.entry, it.seq, true
	}
}
