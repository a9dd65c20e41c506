package origin

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/collection/stream"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn/format"
)

// stagingTTL is how long an import may pause between two steps.
const stagingTTL = 15 * time.Minute

// action is what a step does after it has added its elements.
type action int

const (
	addAction action = iota
	// suspendAction records the step's number as the last part.
	suspendAction
	// checkAction validates a stream's elements, from the step's number on.
	checkAction
	// commitAction moves the collection into place. The step's number is 0 or skipExpired.
	commitAction
	discardAction
)

const skipExpired = 1

// step is the request of format.ImportProgram.
type step struct {
	action action
	number int
	// staging is the internal key.
	staging []byte
	// target is the Put that ends the import, without a value.
	target kv.Op
	// elements is an inline collection.
	elements []byte
	// The step continues from the staged entry with the version staged, or else from the one that was suspended
	// after the part after. If both are zero, it starts a new one.
	staged kv.Version
	after  int
}

func (s *step) typ() collection.Type { return collection.TypeOf(s.target.ContentType) }

// continues reports whether earlier steps have staged something.
func (s *step) continues() bool { return !s.staged.IsZero() || s.after > 0 }

// partKey returns the key that holds the last part of a suspended import.
func (s *step) partKey() []byte { return append(slices.Clip(s.staging), 'p') }

func (s *step) encode() []byte {
	var e format.Encoder
	e.Int(int(s.action))
	e.Bytes(s.staging)
	e.Op(&s.target)
	e.Bytes(s.target.Key)
	e.Bytes(s.elements)
	e.Version(s.staged)
	e.Int(s.after)
	e.Int(s.number)
	return e
}

func decodeStep(data []byte) (*step, error) {
	d := format.Decode(data)
	s := &step{action: action(d.Int()), staging: d.Bytes(), target: d.Op()}
	s.target.Key = d.Bytes()
	s.elements = d.Bytes()
	s.staged = d.Version()
	s.after = d.Int()
	s.number = d.Int()
	if !bytes.HasPrefix(s.staging, format.StagingPrefix) || s.number < 0 {
		return nil, format.ErrMalformed
	}
	return s, d.Err()
}

// ImportTx is the part of a txn.Tx that a step needs.
type ImportTx interface {
	Now() int64
	Get(key []byte) *kv.Entry
	Entry(key []byte) *kv.Entry
	Holds(key []byte, c *kv.Condition) bool
	Set(key []byte, e kv.Entry)
	Delete(key []byte)
	Perform(op *kv.Op) kv.Result
	Pages() collection.Pages
}

// RunImportStep is format.ImportProgram. It answers with the staged entry's version and length, and then with the
// receipt and the result of a commit.
func RunImportStep(tx ImportTx, receipt *kv.Receipt, args [][]byte) ([]byte, error) {
	s, err := decodeStep(bytes.Join(args, nil))
	if err != nil {
		return nil, err
	}
	if s.action == discardAction {
		tx.Delete(s.staging)
		tx.Delete(s.partKey())
		return nil, nil
	}
	if s.target.If != nil && !tx.Holds(s.target.Key, s.target.If) {
		return nil, kv.ErrPrecondition
	}
	value, count, err := s.build(tx)
	if errors.Is(err, collection.ErrTooLarge) {
		return nil, fmt.Errorf("%w: an element of the %s is above the limit of %d bytes", kv.ErrTooLarge, s.typ(), tx.Pages().Limits().Hard)
	}
	if err != nil {
		return nil, err
	}

	var answer format.Encoder
	if s.action == commitAction {
		result := s.commit(tx, value)
		answer.Version(kv.Version{})
		answer.Int(count)
		answer.Receipt(receipt)
		answer.OpResult(&result)
		return answer, nil
	}
	s.stage(tx, value)
	answer.Version(tx.Entry(s.staging).Version)
	answer.Int(count)
	return answer, nil
}

func (s *step) stage(tx ImportTx, value []byte) {
	expires := tx.Now() + stagingTTL.Milliseconds()
	if s.action == suspendAction {
		var part format.Encoder
		part.Int(s.number)
		tx.Set(s.partKey(), kv.Entry{Value: part, Expires: expires})
	}
	tx.Set(s.staging, kv.Entry{Value: value, ContentType: s.target.ContentType, Expires: expires})
}

func (s *step) commit(tx ImportTx, value []byte) kv.Result {
	e := &s.target.Entry
	e.Value = value
	collection.SetKeyExpiry(e, e.Expires)
	fieldsExpired := !e.Live(tx.Now()) && e.Expires != collection.KeyExpiry(e)
	var result kv.Result
	if s.number == skipExpired && fieldsExpired {
		result.Existed = tx.Get(e.Key) != nil
	} else {
		result = tx.Perform(&s.target)
	}
	if s.continues() {
		tx.Delete(s.staging)
	}
	return result
}

// open returns the collection that the step continues.
func (s *step) open(tx ImportTx) (collection.Collection, error) {
	if s.staged.IsZero() && s.after == 0 {
		return collection.New(s.typ()), nil
	}
	staged := tx.Get(s.staging)
	follows := staged != nil && staged.ContentType == s.target.ContentType
	if s.after == 0 {
		follows = follows && staged.Version == s.staged
	} else {
		part := tx.Get(s.partKey())
		follows = follows && part != nil && format.Decode(part.Value).Int() == s.after
		tx.Delete(s.partKey())
	}
	if !follows {
		return collection.Collection{}, fmt.Errorf("the earlier parts of the %s are missing, out of order, or more than %v old", s.typ(), stagingTTL)
	}
	return collection.OpenPaged(s.typ(), staged.Value, tx.Pages())
}

// build adds the step's elements, and returns the stored form of the collection and its length.
func (s *step) build(tx ImportTx) (value []byte, count int, err error) {
	defer collection.Recover(&err)
	c, err := s.open(tx)
	if err != nil {
		return nil, 0, err
	}
	isNew := c.Len() == 0
	if err := s.addElements(&c); err != nil {
		return nil, 0, err
	}
	switch {
	case c.Len() == 0:
		err = fmt.Errorf("a %s needs at least one element", s.typ())
	case s.action == checkAction:
		err = stream.ValidateRange(&c, min(s.number, c.Len()), min(s.number+format.PartElements, c.Len()))
	case s.action == commitAction && isNew && s.typ() == collection.Stream:
		err = stream.Validate(c.Slice(0, c.Len()))
	}
	if err != nil {
		return nil, 0, err
	}
	value, err = c.Save(tx.Pages())
	return value, c.Len(), err
}

func (s *step) addElements(c *collection.Collection) error {
	if len(s.elements) == 0 {
		return nil
	}
	elements, err := collection.Decode(s.typ(), s.elements)
	if err != nil {
		return err
	}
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
