package kv

import (
	"errors"
	"math"
	"strconv"
	"unicode/utf8"
)

// Change describes an Update: the [Func] that the key's coordinator runs, and its arguments.
type Change struct {
	Func string // the function's name, which all nodes must know
	Args [][]byte
}

// Func computes a key's next entry during an Update. old is the key's live entry, or nil if it has none. now
// is in Unix milliseconds.
//
// Only the Value, ContentType and Expires of next are used. Return old itself to leave the key unchanged, or
// nil to delete it. answer is sent to the client. An error must be a [Refusal], and leaves the key unchanged.
//
// A Func must be pure, because it may run several times for one Update: it must depend only on its arguments,
// and must not modify them. Its results may share memory with its arguments.
type Func func(old *Entry, args [][]byte, now int64) (next *Entry, answer []byte, err error)

// ErrRefused matches every [Refusal] in errors.Is.
var ErrRefused = errors.New("the value does not allow this change")

// Refusal is the error with which a [Func] rejects a change. The client receives up to 512 bytes of
// its text verbatim.
type Refusal string

func (r Refusal) Error() string { return string(r) }

// Is reports whether target is ErrRefused.
func (r Refusal) Is(target error) bool { return target == ErrRefused }

// typeText is the content type that Add and Append give to a new key with a text value.
const typeText = "text/plain; charset=utf-8"

// Add is a [Func] that adds its argument to the key's value. Both are decimal 64-bit integers, and a missing
// key counts as 0. The answer is the sum.
func Add(old *Entry, args [][]byte, _ int64) (*Entry, []byte, error) {
	next := Entry{ContentType: typeText}
	sum := int64(0)
	if old != nil {
		next = *old
		var err error
		if sum, err = strconv.ParseInt(string(old.Value), 10, 64); err != nil {
			return nil, nil, Refusal("the value is not a 64-bit integer")
		}
	}
	if len(args) != 1 {
		return nil, nil, Refusal("expected exactly one increment")
	}
	n, err := strconv.ParseInt(string(args[0]), 10, 64)
	if err != nil {
		return nil, nil, Refusal("the increment is not a 64-bit integer")
	}
	overflows := n > 0 && sum > math.MaxInt64-n
	underflows := n < 0 && sum < math.MinInt64-n
	if overflows || underflows {
		return nil, nil, Refusal("the result would overflow 64 bits")
	}
	next.Value = strconv.AppendInt(nil, sum+n, 10)
	return &next, next.Value, nil
}

// Append is a [Func] that appends its arguments to the key's value, and creates the key if it is missing. The
// answer is empty.
func Append(old *Entry, args [][]byte, _ int64) (*Entry, []byte, error) {
	var next Entry
	if old != nil {
		next = *old
	}
	size := len(next.Value)
	for _, more := range args {
		size += len(more)
	}
	value := append(make([]byte, 0, size), next.Value...)
	for _, more := range args {
		value = append(value, more...)
	}
	next.Value = value
	if old == nil && utf8.Valid(value) {
		next.ContentType = typeText
	}
	return &next, nil, nil
}
