package txn

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/data/collection"
	"github.com/thunderdb/thunderdb/internal/data/stream"
	"github.com/thunderdb/thunderdb/internal/vocab/namespace"
	"github.com/thunderdb/thunderdb/kv"
)

// An import builds a collection under an internal key, one transaction per step, and the last step
// moves it into place. The internal key expires, so the sweeper frees what is abandoned.

var stagingPrefix = namespace.Internal.Key([]byte("txn/import/"))

// stagingTTL is how long an import may pause between two steps.
const stagingTTL = 15 * time.Minute

// Import replaces a key atomically with a collection of any size. Its errors include
// kv.ErrPrecondition, kv.ErrTooLarge, and a kv.Refusal for invalid elements. After any error it must
// be discarded. It is not safe for concurrent use.
type Import struct {
	// SkipExpired makes Commit succeed without a write if all fields of the hash have expired.
	SkipExpired bool

	l       *Layer
	step    importStep
	pending []collection.Element
	bytes   int
	count   int // of the staged elements
}

// importStep is the request of importProgram.
type importStep struct {
	action   int
	staging  []byte
	target   kv.Op // the Put that ends the import, without a value
	elements []byte
	// The step continues from the staged entry with this version, or else from the one that was suspended
	// after this part. If both are zero, it starts a new one.
	staged kv.Version
	after  int
	number int // the part for importSuspend, the first index for importCheck, or skipExpired
}

// The actions. Each adds the step's elements first.
const (
	importAdd = iota
	importSuspend
	importCheck
	importCommit
	importDiscard
)

// skipExpired is the number of an importCommit with Import.SkipExpired.
const skipExpired = 1

// Outgrown reports whether an entry is an inline collection that belongs in pages.
func (l *Layer) Outgrown(e *kv.Entry) bool { return l != nil && l.cfg.Inline.Exceeded(e) }

// Import starts to replace a stored key if cond, which may be nil, holds. With an id and after above
// 0, it continues the import that any node has suspended with the same id, key and part.
func (l *Layer) Import(key []byte, t collection.Type, cond *kv.Condition, id string, after int) *Import {
	if id == "" {
		id = rand.Text()
	}
	var name Encoder
	name.Text(id)
	sum := sha256.Sum256(append(name, key...))
	target := kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: bytes.Clone(key), ContentType: t.ContentType()}, If: cond}
	return &Import{l: l, step: importStep{staging: slices.Concat(stagingPrefix, sum[:16]), target: target, after: after}}
}

// Add appends an element, whose bytes must not change afterwards.
func (i *Import) Add(ctx context.Context, e collection.Element) (err error) {
	size := len(e.Name) + len(e.Value)
	if len(i.pending) == partElements || len(i.pending) > 0 && i.bytes+size > 4*PartBytes {
		_, err = i.do(ctx, importAdd, 0)
	}
	i.pending, i.bytes = append(i.pending, e), i.bytes+size
	return err
}

// Suspend stages what was added, as everything up to a part.
func (i *Import) Suspend(ctx context.Context, part int) error {
	_, err := i.do(ctx, importSuspend, part)
	return err
}

// Commit stores the collection, and returns the result of a Put.
func (i *Import) Commit(ctx context.Context, expires int64) kv.Result {
	var err error
	if i.step.typ() == collection.Stream && (!i.step.staged.IsZero() || i.step.after > 0) {
		_, err = i.do(ctx, importAdd, 0)
		for from := 0; from < i.count && err == nil; from += partElements {
			_, err = i.do(ctx, importCheck, from)
		}
	}
	var d *Decoder
	if i.step.target.Expires = expires; err == nil {
		number := 0
		if i.SkipExpired {
			number = skipExpired
		}
		d, err = i.do(ctx, importCommit, number)
	}
	if err != nil {
		return kv.Result{Err: err}
	}
	receipt := d.receipt()
	return d.opResult(&i.step.target, receipt)
}

// Discard frees what is staged.
func (i *Import) Discard(ctx context.Context) {
	if i.pending = nil; !i.step.staged.IsZero() || i.step.after > 0 {
		_, _ = i.do(ctx, importDiscard, 0) // otherwise it expires
	}
}

func (i *Import) do(ctx context.Context, action, number int) (*Decoder, error) {
	s := &i.step
	var request Encoder
	request.Int(action)
	request.Bytes(s.staging)
	request.op(&s.target)
	request.Bytes(s.target.Key)
	request.Bytes(encodeElements(s.typ(), i.pending))
	request.Version(s.staged)
	request.Int(s.after)
	request.Int(number)
	answer, err := i.l.Do(ctx, Request{Program: importProgram, Args: [][]byte{request}, Keys: partElements})
	if i.pending, i.bytes = i.pending[:0], 0; err != nil {
		return nil, err
	}
	d := Decode(answer)
	s.staged, s.after, i.count = d.Version(), 0, d.Int()
	return d, d.Err()
}

func (s *importStep) typ() collection.Type { return collection.TypeOf(s.target.ContentType) }

// partKey is the key that holds the last part of a suspended import.
func (s *importStep) partKey() []byte { return append(slices.Clip(s.staging), 'p') }

func decodeImportStep(data []byte) (*importStep, error) {
	d := Decode(data)
	s := &importStep{action: d.Int(), staging: d.Bytes(), target: d.op()}
	s.target.Key, s.elements, s.staged, s.after, s.number = d.Bytes(), d.Bytes(), d.Version(), d.Int(), d.Int()
	if !bytes.HasPrefix(s.staging, stagingPrefix) || s.number < 0 {
		return nil, errMalformed
	}
	return s, d.Err()
}

// runImportStep answers with the staged entry's version and length, and then with a commit's result.
func runImportStep(tx *Tx, args [][]byte) (_ []byte, err error) {
	s, err := decodeImportStep(bytes.Join(args, nil))
	if err != nil {
		return nil, err
	}
	var answer Encoder
	if s.action == importDiscard {
		tx.Delete(s.staging)
		tx.Delete(s.partKey())
		return nil, nil
	}
	if s.target.If != nil && !tx.Holds(s.target.Key, s.target.If) {
		return nil, kv.ErrPrecondition
	}
	value, count, err := s.build(tx)
	if errors.Is(err, collection.ErrTooLarge) {
		return nil, fmt.Errorf("%w: an element of the %s is above the limit of %d bytes", kv.ErrTooLarge, s.typ(), tx.b.e.l.cfg.Inline.Hard)
	} else if err != nil {
		return nil, err
	}
	expires := tx.Now() + stagingTTL.Milliseconds()
	if s.action == importCommit {
		answer.Version(kv.Version{})
		answer.Int(count)
		answer.receipt(&tx.b.e.journal.receipt)
		s.target.Value = value
		collection.SetKeyExpiry(&s.target.Entry, s.target.Expires)
		if e := &s.target.Entry; s.number == skipExpired && !e.Live(tx.Now()) && e.Expires != collection.KeyExpiry(e) {
			answer.opResult(&kv.Result{Existed: tx.Get(e.Key) != nil})
		} else {
			answer.opResult(new(tx.Perform(&s.target)))
		}
		if !s.staged.IsZero() || s.after > 0 {
			tx.Delete(s.staging)
		}
		return answer, nil
	}
	if s.action == importSuspend {
		var part Encoder
		part.Int(s.number)
		tx.Set(s.partKey(), kv.Entry{Value: part, Expires: expires})
	}
	tx.Set(s.staging, kv.Entry{Value: value, ContentType: s.target.ContentType, Expires: expires})
	answer.Version(tx.Entry(s.staging).Version)
	answer.Int(count)
	return answer, nil
}

// open returns the collection that the step continues.
func (s *importStep) open(tx *Tx) (collection.Collection, error) {
	if s.staged.IsZero() && s.after == 0 {
		return collection.New(s.typ()), nil
	}
	staged := tx.Get(s.staging)
	follows := staged != nil && staged.ContentType == s.target.ContentType
	if s.after == 0 {
		follows = follows && staged.Version == s.staged
	} else {
		part := tx.Get(s.partKey())
		follows = follows && part != nil && Decode(part.Value).Int() == s.after
		tx.Delete(s.partKey())
	}
	if !follows {
		return collection.Collection{}, fmt.Errorf("the earlier parts of the %s are missing, out of order, or more than %v old", s.typ(), stagingTTL)
	}
	return collection.OpenPaged(s.typ(), staged.Value, tx.Pages())
}

// build adds the step's elements, and returns the stored form of the collection and its length.
func (s *importStep) build(tx *Tx) (value []byte, count int, err error) {
	defer collection.Recover(&err)
	c, err := s.open(tx)
	if err != nil {
		return nil, 0, err
	}
	isNew := c.Len() == 0
	if len(s.elements) > 0 {
		elements, err := collection.Decode(s.typ(), s.elements)
		if err == nil {
			err = addElements(&c, elements)
		}
		if err != nil {
			return nil, 0, err
		}
	}
	switch {
	case c.Len() == 0:
		err = fmt.Errorf("a %s needs at least one element", s.typ())
	case s.action == importCheck:
		err = stream.ValidateRange(&c, min(s.number, c.Len()), min(s.number+partElements, c.Len()))
	case s.action == importCommit && isNew && s.typ() == collection.Stream:
		err = stream.Validate(c.Slice(0, c.Len()))
	}
	if err == nil {
		value, err = c.Save(tx.Pages())
	}
	return value, c.Len(), err
}

func addElements(c *collection.Collection, elements []collection.Element) (err error) {
	if c.Type() == collection.List {
		c.Splice(c.Len(), c.Len(), elements...)
		return nil
	}
	c.Put(func(next, _ collection.Element, exists bool) bool {
		if exists {
			err = fmt.Errorf("%.64q occurs twice in the %s", next.Name, c.Type())
		}
		return !exists
	}, elements...)
	return err
}
