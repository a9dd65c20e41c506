package origin

import (
	"context"
	"time"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/storage"
)

// This file serves the readers that know only inline collections.

var inlineChange = &kv.Change{Func: format.InlineFunction}

// Inline makes a Get return a large collection in inline form. Its result must go through Inlined. Other
// operations stay unchanged.
func Inline(op *kv.Op) {
	if op.Verb == kv.Get {
		op.Change = inlineChange
	}
}

// Inlined completes the result of an operation that was passed to Inline. It removes the fields of a hash that
// have expired by a clock.
func Inlined(op *kv.Op, r *kv.Result, clock func() time.Time) {
	if op.Change != inlineChange {
		return
	}
	switch {
	case r.Computed:
		decodeInline(op, r)
	case r.Err == nil && collection.HasFieldTTLs(&r.Entry):
		if live := collection.DropExpired(&r.Entry, clock().UnixMilli()); !live {
			r.Entry = kv.Entry{}
			r.Existed = false
			r.Err = kv.ErrNotFound
		}
	}
}

// decodeInline replaces the executor's answer with the entry in it.
func decodeInline(op *kv.Op, r *kv.Result) {
	d := format.Decode(r.Entry.Value)
	r.Entry = d.Entry()
	r.Computed = false
	if r.Err != nil {
		return
	}
	r.Entry.Key = op.Key
	r.Err = d.Err()
	if r.Err == nil && (r.Entry.Deleted || !r.Existed) {
		r.Err = kv.ErrNotFound
	}
}

// Measure replaces the Size of each stub in a listing with that of its collection.
func (d *Diverter) Measure(ctx context.Context, entries []node.Listed) error {
	var ops []kv.Op
	var all []int
	var stubs []*node.Listed
	for i := range entries {
		if e := &entries[i]; collection.IsStubSize(collection.TypeOf(e.ContentType), e.Size) {
			all = append(all, len(ops))
			ops = append(ops, storage.GetOp(storage.StoredKey(e)))
			stubs = append(stubs, e)
		}
	}
	results := d.cfg.Store.DoAll(ctx, ops)
	d.Complete(ctx, ops, results, all)
	for i, r := range results {
		if err := storage.ReadError(&r); err != nil {
			return err
		}
		if _, size, err := collection.Stat(collection.TypeOf(r.Entry.ContentType), r.Entry.Value); err == nil {
			stubs[i].Size = size
		}
	}
	return nil
}
