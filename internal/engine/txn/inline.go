package txn

import (
	"context"
	"fmt"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/work"
	"github.com/thunderdb/thunderdb/internal/data/collection"
	"github.com/thunderdb/thunderdb/internal/vocab/claim"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

// This file serves the readers that know only inline collections.

var inlineChange = &kv.Change{Func: claim.FunctionPrefix + "inline"}

// running is Enabled without waiting.
func (l *Layer) running() bool { return l != nil && l.node.Enabled(false) == nil }

// Inline makes a Get return a large collection in inline form, read atomically, or kv.ErrTooLarge if
// that exceeds Config.MaxValue. Its result must go through [Inlined]. Other operations stay unchanged.
func (l *Layer) Inline(op *kv.Op) {
	if l != nil && op.Verb == kv.Get {
		op.Change = inlineChange
	}
}

// Inlined completes the result of an operation that was passed to [Layer.Inline]. It removes the fields of a
// hash that have expired by a clock.
func Inlined(op *kv.Op, r *kv.Result, clock func() time.Time) {
	if op.Change != inlineChange {
		return
	}
	if !r.Computed {
		if r.Err == nil && collection.HasFieldTTLs(&r.Entry) && !collection.DropExpired(&r.Entry, clock().UnixMilli()) {
			r.Entry, r.Existed, r.Err = kv.Entry{}, false, kv.ErrNotFound
		}
		return
	}
	d := Decode(r.Entry.Value)
	if r.Entry, r.Computed = d.Entry(), false; r.Err != nil {
		return
	}
	if r.Entry.Key, r.Err = op.Key, d.Err(); r.Err == nil && (r.Entry.Deleted || !r.Existed) {
		r.Err = kv.ErrNotFound
	}
}

// readInline is the Change behind Inline.
func readInline(tx *Tx, key []byte, _ [][]byte) (_ []byte, err error) {
	e := *tx.Entry(key)
	if e.Deleted {
		e = described(&e)
	} else if e.Value, err = tx.InlineValue(&e); err != nil {
		return nil, err
	}
	var answer Encoder
	answer.Entry(&e)
	return answer, nil
}

// InlineValue returns an entry's value, with a large collection in inline form and without expired fields.
// It returns kv.ErrTooLarge if that would exceed Config.MaxValue.
func (tx *Tx) InlineValue(e *kv.Entry) (value []byte, err error) {
	if collection.TreeOf(e) == 0 {
		live := *e
		collection.DropExpired(&live, tx.Now()) // the entry would have expired with its last field
		return live.Value, nil
	}
	const cellOverhead = 10 // the most that an element takes in a page beyond its inline form
	defer collection.Recover(&err)
	t, limit := collection.TypeOf(e.ContentType), tx.w.l.cfg.MaxValue
	c, err := collection.OpenPaged(t, e.Value, tx.Pages())
	if err != nil {
		return nil, err
	}
	c.Expire(tx.Now()) // Size still includes those fields
	if c.Len() <= limit && (c.HasTTLs() || c.Size()-cellOverhead*c.Len() <= limit) && contentsFit(&c, limit) {
		size := min(c.Size(), limit+cellOverhead*c.Len())
		memory := size
		if c.HasTTLs() {
			const decodedBytes = 128 // of an element in a growing slice
			memory += c.Len() * decodedBytes
		}
		if err := tx.Use(work.Scratch, memory); err != nil {
			return nil, err
		}
		if value = c.Inline(size); len(value) <= limit {
			return value, nil
		}
	}
	return nil, &classified{fmt.Sprintf("the %s has %d elements in about %d bytes, and the limit for reading it whole is %d bytes; "+
		"read it in pages by sending %s to POST /v1/command, or export it", t, c.Len(), c.Size(), limit, firstPage[t.String()]), kv.ErrTooLarge}
}

// firstPage has the command that starts reading each type in pages.
var firstPage = map[string]string{
	"hash": `["HSCAN",KEY,0]`, "list": `["LRANGE",KEY,0,99]`, "set": `["SSCAN",KEY,0]`, "zset": `["ZRANGE",KEY,0,99]`,
	"stream": `["XRANGE",KEY,"-","+","COUNT",100]`,
}

// contentsFit reports whether the inline form of a collection may be within a limit. It stops reading there.
func contentsFit(c *collection.Collection, limit int) bool {
	for _, e := range c.All() {
		if limit -= 1 + len(e.Name) + len(e.Value); limit < 0 {
			return false
		}
	}
	return true
}

// Measure replaces the Size of each stub in a listing with that of its collection.
func (l *Layer) Measure(ctx context.Context, entries []node.Listed) error {
	if !l.running() {
		return nil
	}
	var ops []kv.Op
	var stubs []*node.Listed
	for i := range entries {
		if e := &entries[i]; collection.IsStubSize(collection.TypeOf(e.ContentType), e.Size) {
			ops, stubs = append(ops, kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: storedKey(e)}}), append(stubs, e)
		}
	}
	results, all := l.doAll(ctx, ops), make([]int, len(ops))
	for i := range all {
		all[i] = i
	}
	l.Complete(ctx, ops, results, all)
	for i, r := range results {
		if err := readError(&r); err != nil {
			return err
		}
		if _, size, err := collection.Stat(collection.TypeOf(r.Entry.ContentType), r.Entry.Value); err == nil {
			stubs[i].Size = size
		}
	}
	return nil
}
