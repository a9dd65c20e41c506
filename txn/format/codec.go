// Package format defines the bytes that transactions store and send: the journal, the headers of trees, the
// registry, and the messages between nodes. It does no I/O.
//
// All of these formats are released, and the files in testdata pin them. A new format belongs to a new feature level.
package format

import (
	"encoding/binary"
	"errors"
	"slices"

	"github.com/thunderdb/thunderdb/internal/base/wire"
	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/kv"
)

// ErrMalformed is returned for data that cannot be decoded.
var ErrMalformed = errors.New("malformed transaction data; are all nodes of the same version?")

// Encoder builds a sequence of varints and length-prefixed strings.
type Encoder []byte

// Uint appends an unsigned integer.
func (e *Encoder) Uint(n uint64) { *e = binary.AppendUvarint(*e, n) }

// Int appends an integer, which is short unless it is negative.
func (e *Encoder) Int(n int) { e.Uint(uint64(n)) }

// Bool appends a flag.
func (e *Encoder) Bool(b bool) {
	if b {
		*e = append(*e, 1)
	} else {
		*e = append(*e, 0)
	}
}

// Bytes appends a byte string.
func (e *Encoder) Bytes(b []byte) { *e = append(binary.AppendUvarint(*e, uint64(len(b))), b...) }

// Text appends a string.
func (e *Encoder) Text(s string) { *e = append(binary.AppendUvarint(*e, uint64(len(s))), s...) }

// List appends byte strings.
func (e *Encoder) List(all [][]byte) {
	e.Int(len(all))
	for _, b := range all {
		e.Bytes(b)
	}
}

// Version appends a version.
func (e *Encoder) Version(v kv.Version) {
	e.Uint(v.Time)
	e.Uint(v.Node)
}

// Entry appends an entry without its key.
func (e *Encoder) Entry(entry *kv.Entry) {
	e.entryHeader(entry)
	e.Bytes(entry.Value)
}

// entryHeader appends what precedes an entry's value.
func (e *Encoder) entryHeader(entry *kv.Entry) {
	e.Bool(entry.Deleted)
	e.Version(entry.Version)
	e.Uint(uint64(entry.Expires))
	e.Text(entry.ContentType)
}

// Condition appends a condition, which may be nil.
func (e *Encoder) Condition(c *kv.Condition) {
	e.Bool(c != nil)
	if c == nil {
		return
	}
	e.Bool(c.Matches)
	e.Bool(c.MatchAny)
	e.Bool(c.NoneMatchAny)
	e.Bool(c.Tombstones)
	e.Uint(uint64(c.Since))
	e.versions(c.Match)
	e.versions(c.NoneMatch)
}

func (e *Encoder) versions(all []kv.Version) {
	e.Int(len(all))
	for _, v := range all {
		e.Version(v)
	}
}

// Decoder reads what an Encoder has written, without copying it. After an error it returns zero values.
type Decoder struct {
	// part is the part of the input that is being read. It is empty only at the end of the input.
	part wire.Reader
	// tail has the parts of an Answer that follow, and tailBytes is their length.
	tail      [][]byte
	tailBytes int
}

// Decode returns a Decoder of data.
func Decode(data []byte) *Decoder { return &Decoder{part: wire.Reader{Rest: data}} }

// Err returns ErrMalformed if the data ended early, or had an invalid field.
func (d *Decoder) Err() error {
	if d.part.Failed {
		return ErrMalformed
	}
	return nil
}

// More reports whether data is left.
func (d *Decoder) More() bool { return len(d.part.Rest) > 0 }

// Len returns how many bytes are left.
func (d *Decoder) Len() int { return len(d.part.Rest) + d.tailBytes }

func (d *Decoder) fail() { *d = Decoder{part: wire.Reader{Failed: true}} }

// nextPart continues with the tail once the current part is used up.
func (d *Decoder) nextPart() {
	if len(d.tail) == 0 || len(d.part.Rest) > 0 {
		return
	}
	d.part.Rest = d.tail[0]
	d.tail = d.tail[1:]
	d.tailBytes -= len(d.part.Rest)
}

// take consumes n bytes of the current part.
func (d *Decoder) take(n int) []byte {
	taken := d.part.Take(uint64(n))
	d.nextPart()
	return slices.Clip(taken)
}

// Uint reads an unsigned integer.
func (d *Decoder) Uint() uint64 {
	n := d.part.Uvarint()
	if d.part.Failed {
		d.fail()
	}
	d.nextPart()
	return n
}

// Int reads an integer.
func (d *Decoder) Int() int { return int(d.Uint()) }

// Count reads the number of items that follow, each of at least one byte.
func (d *Decoder) Count() int {
	n := d.Uint()
	if n > uint64(d.Len()) {
		d.fail()
		return 0
	}
	return int(n)
}

// Bool reads a flag.
func (d *Decoder) Bool() bool { return d.Uint() != 0 }

// Bytes reads a byte string.
func (d *Decoder) Bytes() []byte {
	n := d.Count()
	if n <= len(d.part.Rest) {
		return d.take(n)
	}
	return d.parts(n).Join()
}

// Parts reads a byte string that may span parts of an Answer, without joining them.
func (d *Decoder) Parts() Answer { return d.parts(d.Count()) }

func (d *Decoder) parts(n int) Answer {
	a := Answer{Head: d.take(min(n, len(d.part.Rest)))}
	for left := n - len(a.Head); left > 0; {
		part := d.take(min(left, len(d.part.Rest)))
		a.Tail = append(a.Tail, part)
		left -= len(part)
	}
	return a
}

// Text reads a string.
func (d *Decoder) Text() string { return string(d.Bytes()) }

// List reads byte strings.
func (d *Decoder) List() [][]byte {
	all := make([][]byte, d.Count())
	for i := range all {
		all[i] = d.Bytes()
	}
	return all
}

// Journal reads the number of a journal.
func (d *Decoder) Journal() claim.Journal {
	n := d.Uint()
	if n >= claim.Journals {
		d.fail()
		return 0
	}
	return claim.Journal(n)
}

// Version reads a version.
func (d *Decoder) Version() kv.Version { return kv.Version{Time: d.Uint(), Node: d.Uint()} }

// Entry reads an entry without its key.
func (d *Decoder) Entry() kv.Entry {
	return kv.Entry{
		Deleted:     d.Bool(),
		Version:     d.Version(),
		Expires:     int64(d.Uint()),
		ContentType: d.Text(),
		Value:       d.Bytes(),
	}
}

// Condition reads a condition, which may be nil.
func (d *Decoder) Condition() *kv.Condition {
	if !d.Bool() {
		return nil
	}
	return &kv.Condition{
		Matches:      d.Bool(),
		MatchAny:     d.Bool(),
		NoneMatchAny: d.Bool(),
		Tombstones:   d.Bool(),
		Since:        int64(d.Uint()),
		Match:        d.versions(),
		NoneMatch:    d.versions(),
	}
}

func (d *Decoder) versions() []kv.Version {
	var all []kv.Version
	for range d.Count() {
		all = append(all, d.Version())
	}
	return all
}

// CloneList copies byte strings into one buffer, so that they no longer keep a larger message in memory.
func CloneList(all [][]byte) [][]byte {
	var e Encoder
	e.List(all)
	return Decode(e).List()
}

// ListBytes returns about how much memory byte strings take.
func ListBytes(all [][]byte) int {
	const sliceBytes = 24
	size := 0
	for _, b := range all {
		size += sliceBytes + len(b)
	}
	return size
}
