package txn

import (
	"encoding/binary"
	"errors"

	"github.com/thunderdb/thunderdb/kv"
)

var errMalformed = errors.New("malformed transaction data; are all nodes of the same version?")

// Encoder builds a sequence of varints and length-prefixed strings.
type Encoder []byte

// Uint appends an unsigned integer.
func (e *Encoder) Uint(n uint64) { *e = binary.AppendUvarint(*e, n) }

// Int appends an integer, which is short unless it is negative.
func (e *Encoder) Int(n int) { e.Uint(uint64(n)) }

// Bool appends a flag.
func (e *Encoder) Bool(b bool) {
	if *e = append(*e, 0); b {
		(*e)[len(*e)-1] = 1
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
	if e.Bool(c != nil); c == nil {
		return
	}
	for _, flag := range [...]bool{c.Matches, c.MatchAny, c.NoneMatchAny, c.Tombstones} {
		e.Bool(flag)
	}
	e.Uint(uint64(c.Since))
	for _, versions := range [...][]kv.Version{c.Match, c.NoneMatch} {
		e.Int(len(versions))
		for _, v := range versions {
			e.Version(v)
		}
	}
}

// Decoder reads what an Encoder has written, without copying it. After an error it returns zeros.
type Decoder struct {
	rest      []byte   // is empty only at the end
	tail      [][]byte // the parts of an Answer after rest
	tailBytes int
	failed    bool
}

// Decode returns a Decoder of data.
func Decode(data []byte) *Decoder { return &Decoder{rest: data} }

// Err returns an error if the data ended early.
func (d *Decoder) Err() error {
	if d.failed {
		return errMalformed
	}
	return nil
}

// More reports whether data is left.
func (d *Decoder) More() bool { return len(d.rest) > 0 }

func (d *Decoder) fail() { *d = Decoder{failed: true} }

// take consumes n bytes of the current part.
func (d *Decoder) take(n int) []byte {
	taken := d.rest[:n:n]
	d.rest = d.rest[n:]
	if len(d.rest) == 0 && len(d.tail) > 0 {
		d.rest = d.tail[0]
		d.tail = d.tail[1:]
		d.tailBytes -= len(d.rest)
	}
	return taken
}

// Uint reads an unsigned integer.
func (d *Decoder) Uint() uint64 {
	n, size := binary.Uvarint(d.rest)
	if size <= 0 {
		d.fail()
		return 0
	}
	d.take(size)
	return n
}

// Int reads an integer.
func (d *Decoder) Int() int { return int(d.Uint()) }

// Count reads the number of items that follow, each of at least one byte.
func (d *Decoder) Count() int {
	n := d.Uint()
	if n > uint64(len(d.rest)+d.tailBytes) {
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
	if n <= len(d.rest) {
		return d.take(n)
	}
	return d.parts(n).Join()
}

// Parts reads a byte string that may span parts of an Answer, without joining them.
func (d *Decoder) Parts() Answer { return d.parts(d.Count()) }

func (d *Decoder) parts(n int) Answer {
	a := Answer{Head: d.take(min(n, len(d.rest)))}
	for n -= len(a.Head); n > 0; {
		part := d.take(min(n, len(d.rest)))
		a.Tail = append(a.Tail, part)
		n -= len(part)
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

// Version reads a version.
func (d *Decoder) Version() kv.Version { return kv.Version{Time: d.Uint(), Node: d.Uint()} }

// Entry reads an entry without its key.
func (d *Decoder) Entry() kv.Entry {
	return kv.Entry{Deleted: d.Bool(), Version: d.Version(), Expires: int64(d.Uint()), ContentType: d.Text(), Value: d.Bytes()}
}

// Condition reads a condition, which may be nil.
func (d *Decoder) Condition() *kv.Condition {
	if !d.Bool() {
		return nil
	}
	c := &kv.Condition{Matches: d.Bool(), MatchAny: d.Bool(), NoneMatchAny: d.Bool(), Tombstones: d.Bool(), Since: int64(d.Uint())}
	for _, versions := range [...]*[]kv.Version{&c.Match, &c.NoneMatch} {
		for range d.Count() {
			*versions = append(*versions, d.Version())
		}
	}
	return c
}
