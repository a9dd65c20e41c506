package condtxn

import (
	"errors"
	"fmt"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/collection/jsonvalue"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/txn"
)

// This file has the operations on ranges: their encoding, and how they run at the executor.

const (
	// MaxRangeKeys is how many keys an operation may select. maxRangeBytes limits their values, which the executor reads.
	MaxRangeKeys  = 10_000
	maxRangeBytes = 32 << 20
	// maxRanges limits the operations on ranges in one transaction, each of which takes its own scans.
	maxRanges = 1000
)

// Range describes an operation on a range, with its bounds as the client has given them.
type Range struct {
	Prefix, Start, End []byte
	Deletes            bool

	section, index int
}

// Place names the operation in errors.
func (r *Range) Place() string { return fmt.Sprintf("%s[%d]", sectionNames[r.section], r.index) }

// selection is what an operation on a range asks for.
type selection struct {
	keys kv.Range // as the client knows them
	// limit is 0 for all keys.
	limit           int
	reverse, values bool
}

func (s *selection) encode(e *txn.Encoder) {
	e.Bytes(s.keys.Start)
	e.Bytes(s.keys.End)
	e.Int(s.limit)
	e.Bool(s.reverse)
	e.Bool(s.values)
}

func decodeSelection(d *txn.Decoder) *selection {
	return &selection{keys: kv.Range{Start: d.Bytes(), End: d.Bytes()}, limit: d.Int(), reverse: d.Bool(), values: d.Bool()}
}

// rangeResult is what an operation on a range returns. A deletion has keys only with Request.NamesDeleted.
type rangeResult struct {
	count   int
	hasMore bool
	keys    []node.Listed
}

func (r *rangeResult) encode(e *txn.Encoder) {
	e.Int(r.count)
	e.Bool(r.hasMore)
	e.Int(len(r.keys))
	for i := range r.keys {
		k := &r.keys[i]
		e.Entry(&k.Entry)
		e.Bytes(k.Key)
		e.Int(k.Size)
	}
}

func decodeRangeResult(d *txn.Decoder) rangeResult {
	r := rangeResult{count: d.Int(), hasMore: d.Bool()}
	for range d.Count() {
		k := node.Listed{Entry: d.Entry()}
		k.Key = d.Bytes()
		k.Size = d.Int()
		r.keys = append(r.keys, k)
	}
	return r
}

// selectKeys returns the entries of a selection. If that has a limit, they include the next key.
func (r *run) selectKeys(s *selection) ([]*kv.Entry, error) {
	wanted := txn.Range{
		Keys:     namespace.StoredRanges(r.db, r.db+1, s.keys),
		Reverse:  s.reverse,
		MaxKeys:  MaxRangeKeys,
		MaxBytes: maxRangeBytes,
	}
	if s.limit > 0 {
		wanted.First = s.limit + 1
	}
	entries, err := r.tx.Range(wanted)
	if errors.Is(err, txn.ErrRangeTooLarge) {
		return nil, fmt.Errorf("%w: a range can have at most %d keys, with %d MiB of values; "+
			"give a list a lower limit, or delete outside a transaction", txn.ErrTooLarge, MaxRangeKeys, maxRangeBytes>>20)
	}
	return entries, err
}

func (r *run) deleteRange(s *selection) error {
	entries, err := r.selectKeys(s)
	if err != nil {
		return err
	}
	found := rangeResult{count: len(entries)}
	for _, e := range entries {
		r.tx.Delete(e.Key)
		if r.namesDeleted {
			found.keys = append(found.keys, node.Listed{Entry: kv.Entry{Key: namespace.ClientKey(e.Key)}})
		}
	}
	found.encode(&r.answer)
	return nil
}

func (r *run) list(s *selection) error {
	const keyBytes = 128 // what a key takes in the reply beside its name and value
	entries, err := r.selectKeys(s)
	if err != nil {
		return err
	}
	found := rangeResult{hasMore: s.limit > 0 && len(entries) > s.limit}
	if found.hasMore {
		entries = entries[:s.limit]
	}
	size := 0
	replySize := 0
	for _, e := range entries {
		k := r.listed(e, s.values)
		found.keys = append(found.keys, k)
		size += keyBytes + len(k.Key) + len(k.Value)
		replySize += keyBytes + len(k.Key) + sizeInReply(&k.Entry)
	}
	if err := r.addToReply(size, replySize); err != nil {
		return err
	}
	found.encode(&r.answer)
	return nil
}

// listed returns an entry as a listing shows it.
func (r *run) listed(e *kv.Entry, withValue bool) node.Listed {
	k := node.Listed{Entry: *e, Size: len(e.Value)}
	k.Key = namespace.ClientKey(e.Key)
	if t := collection.TypeOf(e.ContentType); collection.IsStubSize(t, len(e.Value)) {
		if _, size, err := collection.Stat(t, e.Value); err == nil {
			k.Size = size
		}
	}
	if !withValue {
		k.Value = nil
		return k
	}
	collection.DropExpired(&k.Entry, r.tx.Now()) // The entry would have expired with its last field.
	return k
}

// sizeInReply returns about how many bytes an entry's value takes as JSON.
func sizeInReply(e *kv.Entry) int {
	if collection.TypeOf(e.ContentType) == collection.String {
		return len(e.Value)
	}
	return jsonvalue.Expansion * len(e.Value)
}
