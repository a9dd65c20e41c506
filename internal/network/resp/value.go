// Package resp reads requests and writes replies in the Redis protocol, RESP2 and RESP3. It knows
// no commands and opens no connections.
//
// It does not use redcon, which buffers unauthenticated requests without limit, and lacks RESP3 and graceful shutdown.
package resp

import (
	"math"
	"slices"
	"strings"

	"github.com/thunderdb/thunderdb/internal/base/shorten"
)

// Error is an error reply. Clients match on its first word.
type Error string

func (e Error) Error() string { return string(e) }

// Code returns the error's first word.
func (e Error) Code() string {
	code, _, _ := strings.Cut(string(e), " ")
	return code
}

// Value is a reply, independent of the protocol version. It refers to the memory it was made from.
// The zero Value is null.
type Value struct {
	kind  kind
	n     int64
	data  []byte
	items []Value
}

type kind uint8

const (
	kindNull kind = iota
	kindInt
	kindStatus
	kindError
	kindBulk
	kindArray
	kindMap
	kindSet
	kindPairs
	kindNestedMap
	kindDouble
	kindNullArray
	// The following kinds have the portable form in data.
	kindEncoded // continues in the data of its items
	kindBuilt   // has its DataSize in n
	kindStrings // is a kindBuilt whose elements are the same in all protocol versions
)

var okText = []byte("OK")

// Null returns the null reply.
func Null() Value { return Value{} }

// OK returns the status OK.
func OK() Value { return Value{kind: kindStatus, data: okText} }

// Status returns a simple string, which must not contain a line break.
func Status(text string) Value { return Value{kind: kindStatus, data: []byte(text)} }

// Fail returns an error reply with the text of err, which it shortens.
func Fail(err error) Value { return Value{kind: kindError, data: []byte(shorten.Error(err))} }

// Int returns an integer.
func Int[T int | int64](n T) Value { return Value{kind: kindInt, n: int64(n)} }

// Bool returns the integer 1 or 0.
func Bool(b bool) Value {
	if b {
		return Int(1)
	}
	return Int(0)
}

// Bulk returns a bulk string.
func Bulk(b []byte) Value { return Value{kind: kindBulk, data: b} }

// String returns a bulk string.
func String(s string) Value { return Bulk([]byte(s)) }

// Array returns an array.
func Array(items ...Value) Value { return Value{kind: kindArray, items: items} }

// Map returns a map of alternating keys and values, which is an array in RESP2.
func Map(pairs ...Value) Value { return Value{kind: kindMap, items: pairs} }

// NestedMap is like Map, but in RESP2 each key and its value form an array of their own.
func NestedMap(pairs ...Value) Value { return Value{kind: kindNestedMap, items: pairs} }

// Set returns a set, which is an array in RESP2.
func Set(members ...Value) Value { return Value{kind: kindSet, items: members} }

// Pairs returns an even number of scalars as an array of pairs, which is a flat array in RESP2.
func Pairs(items ...Value) Value { return Value{kind: kindPairs, items: items} }

// Double returns a floating-point number, which is a bulk string in RESP2.
func Double(f float64) Value { return Value{kind: kindDouble, n: int64(math.Float64bits(f))} }

// NullArray returns the null that stands for a missing array.
func NullArray() Value { return Value{kind: kindNullArray} }

// Encoded returns a reply that Append has encoded, typically on another node.
func Encoded(resp3 []byte) Value { return Value{kind: kindEncoded, data: resp3} }

// EncodedParts returns a reply from the encoded parts that [Chunks] has produced.
func EncodedParts(head []byte, tail [][]byte) Value {
	v := Encoded(head)
	for _, part := range tail {
		v.items = append(v.items, Encoded(part))
	}
	return v
}

// EncodedErr returns the Error of an encoded error reply, and nil for any other value. It will not be shortened: either
// Fail has done that, or it is a script's own error.
func (v Value) EncodedErr() error {
	if v.kind == kindEncoded && len(v.data) > 2 && v.data[0] == '-' {
		return shorten.Keep(Error(v.data[1 : len(v.data)-2]))
	}
	return nil
}

// Err returns the Error of a value made by Fail, and nil for any other.
func (v Value) Err() error {
	if v.kind == kindError {
		return Error(v.data)
	}
	return nil
}

// Append appends v to dst in the portable form, a superset of RESP3 that only Encoded reads.
func (v Value) Append(dst []byte) []byte { return v.appendPortable(slices.Grow(dst, v.Size())) }

// Portable returns v in the portable form, without a copy if it is already encoded.
func (v Value) Portable() []byte {
	if v.kind >= kindEncoded && len(v.items) == 0 {
		return v.data
	}
	return v.Append(nil)
}

func (v Value) appendPortable(dst []byte) []byte {
	w := Writer{RESP3: true, portable: true, buf: dst}
	w.Value(v)
	return w.buf
}

// AppendAs appends v to dst as a client receives it, in RESP3 or RESP2.
func (v Value) AppendAs(dst []byte, resp3 bool) []byte {
	w := Writer{RESP3: resp3, buf: dst}
	w.Value(v)
	return w.buf
}
