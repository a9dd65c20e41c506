package kv

import (
	"errors"
	"math"
	"strconv"
	"unicode/utf8"
)

// Change says what an Update does to its key: which function is run where the key is
// coordinated, and with what.
type Change struct {
	Func string // a name that all nodes know
	Args [][]byte
}

// Func makes what a key is to hold from old, the live entry that it holds, or nil where there
// is none. Of the entry that it returns, Value, ContentType and Expires count; old itself
// leaves the key as it is, and nil leaves it without a value. The answer goes to whoever asked.
// The error is a [Refusal], and leaves the key as it is.
//
// A Func is pure, for it may run several times for one change: it depends on nothing but what
// it is given, and changes none of that. What it returns may refer to it. now is in Unix
// milliseconds.
type Func func(old *Entry, args [][]byte, now int64) (next *Entry, answer []byte, err error)

// ErrRefused is what every [Refusal] is.
var ErrRefused = errors.New("the value does not allow this change")

// Refusal is why a [Func] does nothing: a text for the client, who gets up to 512 bytes of it
// as they are.
type Refusal string

func (r Refusal) Error() string { return string(r) }

// Is reports whether target is ErrRefused.
func (r Refusal) Is(target error) bool { return target == ErrRefused }

// typeText is the content type of text that a Func has made from nothing.
const typeText = "text/plain; charset=utf-8"

// Add is a [Func] that adds a whole number, in decimal digits, to the one that the key holds, 0
// where it holds nothing. It answers the sum.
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
	if n > 0 && sum > math.MaxInt64-n || n < 0 && sum < math.MinInt64-n {
		return nil, nil, Refusal("the result would overflow 64 bits")
	}
	next.Value = strconv.AppendInt(nil, sum+n, 10)
	return &next, next.Value, nil
}

// Append is a [Func] that puts its arguments behind the value. It answers nothing.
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
