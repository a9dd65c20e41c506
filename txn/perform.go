package txn

import (
	"cmp"
	"fmt"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn/format"
)

// This file runs plain operations within a transaction. An origin.Diverter sends them here.

// runOperations is format.OperationsProgram.
func runOperations(tx *Tx, args [][]byte) ([]byte, error) {
	if len(args) != 2 {
		return nil, format.ErrMalformed
	}
	key := args[0]
	ops := Decode(args[1])
	results := format.Rope{Encoder: make(Encoder, 1, 64)} // the flag comes first, and is set last
	results.Receipt(tx.host.receipt())
	tx.Prefetch(key)
	tx.Get(key)
	for ops.More() && tx.err == nil {
		r, err := tx.performNext(key, ops, results.Len())
		if err != nil {
			return nil, err
		}
		if tx.Use(work.Reply, results.Len()+len(r.Entry.Value)) == nil {
			results.OpResult(&r)
		}
	}
	answer := results.Answer()
	if collection.TreeOf(tx.Entry(key)) != 0 || tx.host.awaited(key) {
		answer.Head[0] = 1 // the key stays with the executor
	}
	return tx.Return(answer), nil
}

// performNext decodes an operation on a key, and performs it. earlier is the size of the results before it.
func (tx *Tx) performNext(key []byte, ops *Decoder, earlier int) (kv.Result, error) {
	op := ops.Op()
	lacksFunction := op.Verb == kv.Update && op.Change == nil
	if ops.Err() != nil || lacksFunction {
		return kv.Result{}, format.ErrMalformed
	}
	op.Key = key
	tx.reply.earlier = earlier
	r := tx.Perform(&op)
	tx.reply.earlier = 0
	return r, nil
}

// Perform runs a Get, Put, Delete or Update, with the results that a node gives.
func (tx *Tx) Perform(op *kv.Op) kv.Result {
	old := tx.Entry(op.Key)
	expired := opkind.Unreported(old, tx.Now())
	r := kv.Result{Existed: !old.Deleted}
	var answer []byte
	switch {
	case op.Verb == kv.Get:
		return tx.read(op, old)
	case op.If != nil && !tx.Holds(op.Key, op.If):
		return kv.Result{Entry: described(old), Err: kv.ErrPrecondition}
	case op.Verb == kv.Put:
		tx.Set(op.Key, op.Entry)
	case opkind.IsReap(op):
		tx.reap(op.Key)
	case op.Verb == kv.Delete:
		tx.Delete(op.Key)
	case op.Verb == kv.Update:
		var err error
		answer, err = tx.change(op)
		if err != nil {
			return kv.Result{Err: err}
		}
	default:
		return kv.Result{Err: format.ErrMalformed}
	}
	r.Entry = described(tx.Entry(op.Key))
	r.Entry.Value = answer
	if expired != 0 && tx.Expired(op.Key) == 0 && tx.reportsExpiry(op) {
		r.Expired = expired
	}
	return r
}

// reportsExpiry reports whether an operation's result says that it has replaced an expired key. A Change may write
// other keys too, so it reports expiries itself.
func (tx *Tx) reportsExpiry(op *kv.Op) bool {
	return op.Verb != kv.Update || tx.w.l.cfg.Changes[op.Change.Func] == nil
}

// reap performs [opkind.NewReap].
func (tx *Tx) reap(key []byte) {
	k := tx.key(key)
	if tx.Expired(key) != 0 {
		tx.writeTombstone(k, opkind.Reaped)
	}
}

// described returns an entry as results show it: without its value, and zero if it counts as absent.
func described(e *kv.Entry) kv.Entry {
	if e.Deleted && (e.Expires != 0 || !e.Version.Written()) {
		return kv.Entry{}
	}
	return kv.Entry{Key: e.Key, Version: e.Version, Expires: e.Expires, ContentType: e.ContentType, Deleted: e.Deleted}
}

func (tx *Tx) read(op *kv.Op, e *kv.Entry) kv.Result {
	switch {
	case op.Change != nil:
		answer, err := tx.change(op)
		return kv.Result{Entry: kv.Entry{Value: answer}, Computed: true, Existed: !e.Deleted, Err: err}
	case !e.Deleted:
		return kv.Result{Entry: *e}
	case op.If == nil || !op.If.Tombstones:
		return kv.Result{Entry: described(e), Err: kv.ErrNotFound}
	}
	if k := tx.key(op.Key); k != nil {
		k.Pinned = true // a release would give the missing key a new version, and fail this WATCH
	}
	return kv.Result{Entry: kv.Entry{Version: e.Version, Expires: e.Expires, Deleted: true}, Err: kv.ErrNotFound}
}

// change runs an operation's function.
func (tx *Tx) change(op *kv.Op) (answer []byte, err error) {
	cfg := &tx.w.l.cfg
	old := tx.Get(op.Key)
	if change := cfg.Changes[op.Change.Func]; change != nil {
		return change(tx, op.Key, op.Change.Args)
	}
	f := cfg.Functions[op.Change.Func]
	if f == nil || op.Verb != kv.Update {
		return nil, errUnsupported(op.Change.Func)
	}
	next, answer, err := f(old, op.Change.Args, tx.Now())
	switch {
	case err != nil, next == old:
	case next == nil:
		tx.Delete(op.Key)
	default:
		if err := cfg.checkValue(old, next); err != nil {
			return nil, err
		}
		e := *next
		e.Expires = cmp.Or(op.Expires, e.Expires)
		tx.Set(op.Key, e)
	}
	if err == nil && cfg.PublicationOf != nil {
		tx.Publish(cfg.PublicationOf(op.Change, answer))
	}
	return answer, err
}

// readInline is the Change for format.InlineFunction.
func readInline(tx *Tx, key []byte, _ [][]byte) ([]byte, error) {
	e := *tx.Entry(key)
	if e.Deleted {
		e = described(&e)
	} else {
		value, err := tx.InlineValue(&e)
		if err != nil {
			return nil, err
		}
		e.Value = value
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
	defer collection.Recover(&err)
	c, err := collection.OpenPaged(collection.TypeOf(e.ContentType), e.Value, tx.Pages())
	if err != nil {
		return nil, err
	}
	c.Expire(tx.Now()) // Size still includes those fields
	limit := tx.w.l.cfg.MaxValue
	if !mayFitInline(&c, limit) {
		return nil, errTooLargeForInline(&c, limit)
	}
	size := min(c.Size(), limit+cellOverhead*c.Len())
	memory := size
	if c.HasTTLs() {
		const decodedBytes = 128 // of an element in a growing slice
		memory += c.Len() * decodedBytes
	}
	if err := tx.Use(work.Scratch, memory); err != nil {
		return nil, err
	}
	value = c.Inline(size)
	if len(value) > limit {
		return nil, errTooLargeForInline(&c, limit)
	}
	return value, nil
}

// cellOverhead is the most that an element takes in a page beyond its inline form.
const cellOverhead = 10

// mayFitInline reports whether the inline form of a collection may be within a limit. It stops reading there.
func mayFitInline(c *collection.Collection, limit int) bool {
	if c.Len() > limit || (!c.HasTTLs() && c.Size()-cellOverhead*c.Len() > limit) {
		return false
	}
	size := 0
	for _, e := range c.All() {
		size += 1 + len(e.Name) + len(e.Value)
		if size > limit {
			return false
		}
	}
	return true
}

// firstPage has the command that starts reading each type in pages.
var firstPage = map[string]string{
	"hash":   `["HSCAN",KEY,0]`,
	"list":   `["LRANGE",KEY,0,99]`,
	"set":    `["SSCAN",KEY,0]`,
	"zset":   `["ZRANGE",KEY,0,99]`,
	"stream": `["XRANGE",KEY,"-","+","COUNT",100]`,
}

func errTooLargeForInline(c *collection.Collection, limit int) error {
	text := fmt.Sprintf("the %s has %d elements in about %d bytes, and the limit for reading it whole is %d bytes; "+
		"read it in pages by sending %s to POST /v1/command, or export it", c.Type(), c.Len(), c.Size(), limit, firstPage[c.Type().String()])
	return format.Classify(text, kv.ErrTooLarge)
}
