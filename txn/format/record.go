package format

import (
	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/kv"
)

// A record is its commit's seq and a string of items, each of which starts with its kind:
//
//	key     key, claim, base, entry without its value, delta
//	page    key, base, whether it is deleted, delta
//	result  session, request ID, status, answer
//
// The delta applies to the state that the commit with the seq base has left.

// ItemKind says what an item of a record describes.
type ItemKind uint64

// The kinds of items.
const (
	KeyItem    ItemKind = 'k'
	PageItem   ItemKind = 'p'
	ResultItem ItemKind = 'r'
)

// WholeValue is the base of a delta that needs no earlier state. No commit has so low a seq, and a new claim has 0.
const WholeValue = 1

// LoggedResult is the result of a request that wrote, which must survive its executor.
type LoggedResult struct {
	Session uint64
	Result
}

// KeyItem appends the change of a claimed key from old, which the commit base has left, to next.
func (r *Rope) KeyItem(id claim.ID, base uint64, old, next *kv.Entry) {
	r.Uint(uint64(KeyItem))
	r.Bytes(old.Key)
	r.Uint(id.Epoch)
	r.Uint(id.Number)
	r.Uint(base)
	r.entryHeader(next)
	r.Bytes(nil)
	r.delta(old.Value, next.Value)
}

// PageItem appends the change of a page from old, which the commit base has left, to next.
func (r *Rope) PageItem(base uint64, old, next *kv.Entry) {
	oldValue := old.Value
	if old.Deleted || next.Deleted {
		base = WholeValue
		oldValue = nil
	}
	r.Uint(uint64(PageItem))
	r.Bytes(old.Key)
	r.Uint(base)
	r.Bool(next.Deleted)
	r.delta(oldValue, next.Value)
}

// ResultItem appends a result.
func (r *Rope) ResultItem(logged *LoggedResult) {
	r.Uint(uint64(ResultItem))
	r.Uint(logged.Session)
	r.Uint(logged.ID)
	r.Uint(uint64(logged.Status))
	r.Int(logged.Answer().Len())
	r.extend(logged.Data)
	for _, part := range logged.Tail {
		r.extend(part)
	}
}

// Item is a logged change of a key or a page, or a logged result.
type Item struct {
	Kind ItemKind
	// Seq is the commit that has logged the item.
	Seq uint64
	// Base is the commit whose state the change applies to, or WholeValue.
	Base uint64
	// Claim is the claim under which a key was changed.
	Claim claim.ID
	// Entry is the new state without its value, which Patch computes.
	Entry kv.Entry
	// Result is set for a ResultItem.
	Result LoggedResult

	delta Decoder
}

// Item reads an item of the record with the given seq.
func (d *Decoder) Item(seq uint64) Item {
	it := Item{Kind: ItemKind(d.Uint()), Seq: seq}
	switch it.Kind {
	case ResultItem:
		it.Result = LoggedResult{Session: d.Uint(), Result: d.result()}
		return it
	case KeyItem:
		key := d.Bytes()
		it.Claim = claim.ID{Epoch: d.Uint(), Number: d.Uint()}
		it.Base = d.Uint()
		it.Entry = d.Entry()
		it.Entry.Key = key
	case PageItem:
		it.Entry.Key = d.Bytes()
		it.Base = d.Uint()
		it.Entry.Deleted = d.Bool()
	default:
		d.fail()
	}
	it.delta = *d
	d.skipDelta()
	return it
}

// Follows reports whether the item is the next change of a key or a page that the commit seq wrote last.
func (it *Item) Follows(seq uint64) bool {
	if it.Base == WholeValue {
		return it.Seq > seq
	}
	return it.Base == seq
}

// Patch returns the new value, given the old one. ok is false if the change does not fit that.
func (it *Item) Patch(old []byte) (next []byte, ok bool) {
	delta := it.delta
	return delta.patch(old)
}
