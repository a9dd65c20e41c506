package condtxn

import (
	"bytes"
	"errors"
	"fmt"
	"strconv"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn"
)

var errMalformed = errors.New("the executor does not understand this transaction; upgrade all nodes")

// Program is the [txn.Program] that runs a [Request]. The layer needs the functions "add" and "append".
func Program(tx *txn.Tx, args [][]byte) ([]byte, error) {
	db, ok := databaseOf(args)
	if !ok {
		return nil, errMalformed
	}
	for _, section := range args[:sections] {
		d := txn.Decode(section)
		for d.More() {
			if s := decodeStep(d); !s.kind.isRange() {
				tx.Prefetch(db.Key(s.key))
			}
		}
		if d.Err() != nil {
			return nil, errMalformed
		}
	}
	branch := thenSection
	for i, d := 0, txn.Decode(args[ifSection]); d.More() && branch == thenSection; i++ {
		condition := decodeStep(d)
		if ok, err := holds(tx, db, &condition); err != nil {
			return nil, stepError(ifSection, i, &condition, err)
		} else if !ok {
			branch = elseSection
		}
	}
	options := txn.Decode(args[sections])
	r := run{tx: tx, db: db, answer: make(txn.Encoder, 0, 128), maxRead: options.Int()}
	r.namesDeleted = options.More() && options.Bool()
	r.answer.Bool(branch == thenSection)
	for i, d := 0, txn.Decode(args[branch]); d.More() && tx.Err() == nil; i++ {
		op := decodeStep(d)
		if err := r.perform(&op); err != nil {
			return nil, stepError(branch, i, &op, err)
		}
	}
	return r.answer, nil
}

// databaseOf returns the database of a request, or false if its arguments are not the sections, the options
// and an optional database.
func databaseOf(args [][]byte) (namespace.ID, bool) {
	const required = sections + 1
	if len(args) == required+1 && len(args[required]) == 1 {
		db := namespace.ID(args[required][0])
		return db, db < namespace.Databases
	}
	return 0, len(args) == required
}

func stepError(section, index int, s *step, err error) error {
	if s.kind.isRange() {
		return fmt.Errorf("%s[%d]: %w; nothing was changed", sectionNames[section], index, err)
	}
	return fmt.Errorf("%s[%d], key %.100q: %w; nothing was changed", sectionNames[section], index, s.key, err)
}

func holds(tx *txn.Tx, db namespace.ID, c *step) (bool, error) {
	e := tx.Get(db.Key(c.key))
	switch c.kind {
	case ifExists, ifAbsent:
		return (e != nil) == (c.kind == ifExists), nil
	case ifETag, ifNotETag:
		var text [33]byte
		return (e != nil && bytes.Equal(e.Version.AppendText(text[:0]), c.operand)) == (c.kind == ifETag), nil
	}
	if e != nil && collection.TypeOf(e.ContentType) != collection.String {
		return false, fmt.Errorf("the key holds a %s, and only strings can be compared", collection.TypeOf(e.ContentType))
	}
	switch c.kind {
	case ifValue, ifNotValue:
		return (e != nil && bytes.Equal(e.Value, c.operand)) == (c.kind == ifValue), nil
	case ifAtLeast, ifAtMost:
		bound, _ := parseInteger(c.operand) // Parse has checked it
		n := int64(0)
		ok := true
		if e != nil {
			n, ok = parseInteger(e.Value)
		}
		if !ok {
			return false, errors.New("the value is not a 64-bit integer")
		}
		return n == bound || (n > bound) == (c.kind == ifAtLeast), nil
	}
	return false, errMalformed
}

func parseInteger(text []byte) (int64, bool) {
	const maxDigits = 64 // allows for leading zeros, without scanning a large value for each condition
	if len(text) > maxDigits {
		return 0, false
	}
	n, err := strconv.ParseInt(string(text), 10, 64)
	return n, err == nil
}

// run is the execution of one branch.
type run struct {
	tx            *txn.Tx
	db            namespace.ID
	answer        txn.Encoder
	read, maxRead int
	appended      int // the sizes of all values that appends have built
	namesDeleted  bool
}

func (r *run) perform(s *step) error {
	op := kv.Op{Entry: kv.Entry{Key: r.db.Key(s.key)}}
	if s.ttl != 0 {
		op.Expires = r.tx.Now() + s.ttl
	}
	switch s.kind {
	case opGet:
		return r.get(op.Key)
	case opList:
		return r.list(s.selection)
	case opDeleteRange:
		return r.deleteRange(s.selection)
	case opPut:
		op.Verb = kv.Put
		op.Value = s.operand
		op.ContentType = string(s.contentType)
	case opDelete:
		op.Verb = kv.Delete
	case opAppend:
		r.appended += len(r.tx.Entry(op.Key).Value) + len(s.operand)
		if err := r.tx.Use(work.Scratch, r.appended); err != nil {
			return err
		}
		fallthrough
	case opAdd:
		op.Verb = kv.Update
		op.Change = &kv.Change{Func: opNames[s.kind], Args: [][]byte{s.operand}}
	default:
		return errMalformed
	}
	result := r.tx.Perform(&op)
	r.answer.Replaced(&result)
	r.answer.Entry(&kv.Entry{Version: result.Entry.Version, Value: result.Entry.Value})
	return result.Err
}

func (r *run) get(key []byte) error {
	var found kv.Entry
	e := r.tx.Entry(key)
	if !e.Deleted {
		value, err := r.tx.InlineValue(e)
		if err != nil {
			return err
		}
		found.Version = e.Version
		found.Value = value
		if collection.TypeOf(e.ContentType) != collection.String {
			found.ContentType = e.ContentType
		}
		if err := r.addToReply(len(value), sizeInReply(&found)); err != nil {
			return err
		}
	}
	r.answer.Bool(!e.Deleted)
	r.answer.Entry(&found)
	return nil
}

// addToReply accounts for a result that takes size bytes in the answer, and replySize bytes as JSON.
func (r *run) addToReply(size, replySize int) error {
	r.read += replySize
	if r.read > r.maxRead {
		return fmt.Errorf("%w: it reads more than the limit of %d bytes", txn.ErrTooLarge, r.maxRead)
	}
	return r.tx.Use(work.Reply, len(r.answer)+size)
}
