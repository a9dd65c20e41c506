package origin

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"slices"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn/format"
)

// The code in importer*.go replaces a key atomically with a collection of any size.
//
// An import builds the collection under an internal key, one transaction per step, and the last step moves it into
// place. The internal key expires, so the sweeper frees what is abandoned.

// ImportClient runs transactions.
type ImportClient interface {
	Do(ctx context.Context, req Request) ([]byte, error)
}

// Import is the client's side of an import. Its errors include kv.ErrPrecondition, kv.ErrTooLarge, and a
// kv.Refusal for invalid elements. After any error it must be discarded. It is not safe for concurrent use.
type Import struct {
	// SkipExpired makes Commit succeed without a write if all fields of the hash have expired.
	SkipExpired bool

	client ImportClient
	// next is the template of the next step.
	next step
	// pending has the elements that are not sent yet, and pendingBytes their size.
	pending      []collection.Element
	pendingBytes int
	// count is the number of staged elements.
	count int
}

// NewImport starts to replace a stored key if cond, which may be nil, holds. With an id and after above 0, it continues
// the import that any node has suspended with the same id, key and part.
func NewImport(client ImportClient, key []byte, t collection.Type, cond *kv.Condition, id string, after int) *Import {
	if id == "" {
		id = rand.Text()
	}
	var name format.Encoder
	name.Text(id)
	sum := sha256.Sum256(append(name, key...))
	target := kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: bytes.Clone(key), ContentType: t.ContentType()}, If: cond}
	return &Import{client: client, next: step{staging: slices.Concat(format.StagingPrefix, sum[:16]), target: target, after: after}}
}

// Add appends an element, whose bytes must not change afterwards.
func (i *Import) Add(ctx context.Context, e collection.Element) (err error) {
	size := len(e.Name) + len(e.Value)
	overflows := len(i.pending) > 0 && i.pendingBytes+size > 4*format.PartBytes
	if len(i.pending) == format.PartElements || overflows {
		_, err = i.do(ctx, addAction, 0)
	}
	i.pending = append(i.pending, e)
	i.pendingBytes += size
	return err
}

// Suspend stages what was added, as everything up to a part.
func (i *Import) Suspend(ctx context.Context, part int) error {
	_, err := i.do(ctx, suspendAction, part)
	return err
}

// Commit stores the collection, and returns the result of a Put.
func (i *Import) Commit(ctx context.Context, expires int64) kv.Result {
	if i.next.typ() == collection.Stream && i.next.continues() {
		if err := i.checkStream(ctx); err != nil {
			return kv.Result{Err: err}
		}
	}
	i.next.target.Expires = expires
	option := 0
	if i.SkipExpired {
		option = skipExpired
	}
	d, err := i.do(ctx, commitAction, option)
	if err != nil {
		return kv.Result{Err: err}
	}
	receipt := d.Receipt()
	return d.OpResult(&i.next.target, receipt)
}

// checkStream stages the rest of a stream, and validates all of it.
func (i *Import) checkStream(ctx context.Context) error {
	_, err := i.do(ctx, addAction, 0)
	for from := 0; from < i.count && err == nil; from += format.PartElements {
		_, err = i.do(ctx, checkAction, from)
	}
	return err
}

// Discard frees what is staged.
func (i *Import) Discard(ctx context.Context) {
	i.pending = nil
	if i.next.continues() {
		_, _ = i.do(ctx, discardAction, 0) // otherwise it expires
	}
}

// do sends a step with the pending elements, and returns the rest of its answer.
func (i *Import) do(ctx context.Context, a action, number int) (*format.Decoder, error) {
	s := i.next
	s.action = a
	s.number = number
	s.elements = format.EncodePart(s.typ(), i.pending)
	i.pending = i.pending[:0]
	i.pendingBytes = 0
	answer, err := i.client.Do(ctx, Request{Program: format.ImportProgram, Args: [][]byte{s.encode()}, Keys: format.PartElements})
	if err != nil {
		return nil, err
	}
	d := format.Decode(answer)
	i.next.after = 0
	i.next.staged = d.Version()
	i.count = d.Int()
	return d, d.Err()
}
