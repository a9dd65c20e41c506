package jsonvalue

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strconv"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/collection/stream"
	"github.com/thunderdb/thunderdb/kv"
)

// Expansion bounds the size of a large collection's JSON, as a multiple of its stored size. The worst
// case is a sorted set of two-byte binary members with one-byte scores.
const Expansion = 9

// Render replaces the value and content type of a collection with what clients see, and returns the
// name of its type. For a string it changes nothing and returns "".
func Render(e *kv.Entry) (typeName string, err error) {
	t := collection.TypeOf(e.ContentType)
	if t == collection.String {
		return "", nil
	}
	doc, err := AppendCollection(make([]byte, 0, 2*len(e.Value)), t, e.Value)
	if err != nil {
		return "", err
	}
	e.Value = doc
	e.ContentType = "application/json"
	return t.String(), nil
}

// AppendCollection appends the JSON of a stored collection, without field TTLs.
func AppendCollection(dst []byte, t collection.Type, value []byte) ([]byte, error) {
	return appendCollection(dst, t, value, false)
}

// AppendExport is like [AppendCollection], but a field with a TTL is [field, value, Unix milliseconds].
func AppendExport(dst []byte, t collection.Type, value []byte) ([]byte, error) {
	return appendCollection(dst, t, value, true)
}

func appendCollection(dst []byte, t collection.Type, value []byte, ttls bool) ([]byte, error) {
	c, err := collection.Open(t, value)
	if err != nil {
		return dst, err
	}
	ttls = ttls && c.HasTTLs()
	object := t == collection.Hash && !ttls && c.Len() == c.Search(func(e collection.Element) bool { return !fitsObject(e.Name, c.Len()) })
	separator := byte('[')
	end := byte(']')
	if object {
		separator = '{'
		end = '}'
	}
	for _, e := range c.All() {
		dst = append(dst, separator)
		switch {
		case object:
			dst = appendString(append(AppendText(dst, e.Name), ':'), e.Value)
		case t == collection.Stream:
			if dst, err = appendStreamItem(dst, e); err != nil {
				return dst, err
			}
		case t == collection.Hash:
			dst = appendString(startPair(dst, e.Name), e.Value)
			if ttls && e.Expires != 0 {
				dst = strconv.AppendInt(append(dst, ','), e.Expires, 10)
			}
			dst = append(dst, ']')
		case t == collection.SortedSet:
			dst = append(appendFloat(startPair(dst, e.Name), e.Score), ']')
		default:
			dst = appendString(dst, e.Name)
		}
		separator = ','
	}
	return append(dst, end), nil
}

func startPair(dst, name []byte) []byte { return append(appendString(append(dst, '['), name), ',') }

// listChunk is the least number of a list's items that are encoded together. Lists need no check for
// duplicates, so their items, which can be as small as a byte, are never all held as Elements.
const listChunk = 4096

// ParseCollection validates a collection's JSON and returns its stored form. Hashes and sorted sets
// may be objects or arrays of pairs. It returns kv.ErrTooLarge if the result exceeds limit bytes.
func ParseCollection(t collection.Type, doc []byte, limit int) ([]byte, error) {
	var pending []collection.Element
	list := collection.New(t)
	size := 0
	err := ParseElements(t, doc, func(e collection.Element) error {
		size += 1 + len(e.Name) + len(e.Value)
		if size > limit {
			return tooLarge(t, limit)
		}
		pending = append(pending, e)
		if t == collection.List && len(pending) > max(listChunk, list.Len()/32) {
			list.Splice(list.Len(), list.Len(), pending...)
			pending = pending[:0]
		}
		return nil
	})
	if t == collection.List {
		list.Splice(list.Len(), list.Len(), pending...)
	}
	value := list.Bytes()
	if err == nil && list.Len() == 0 {
		value, err = collection.Encode(t, pending)
	}
	if err == nil && t == collection.Stream {
		err = stream.Validate(pending)
	}
	if err == nil && len(value) > limit {
		err = tooLarge(t, limit)
	}
	return value, err
}

// ParseElements calls add for each element of a collection's JSON, and stops at its first error. It
// checks each element alone: duplicates and the consistency of a stream are left to the caller.
func ParseElements(t collection.Type, doc []byte, add func(collection.Element) error) error {
	d := newDecoder(doc)
	paired := t == collection.Hash || t == collection.SortedSet
	start, _ := d.Token() // nil after an error
	object := paired && start == json.Delim('{')
	if !object && start != json.Delim('[') {
		if paired {
			return fmt.Errorf("a %s must be a JSON object or an array of pairs", t)
		}
		return fmt.Errorf("a %s must be a JSON array", t)
	}
	for i := 0; d.More(); i++ {
		e, err := d.element(t, paired && !object)
		if err == nil && math.IsNaN(e.Score) {
			err = fmt.Errorf("%w: the score of %.64q is not a number", collection.ErrInvalid, e.Name)
		}
		if err != nil {
			return fmt.Errorf("%s element %d: %w", t, i, err)
		}
		if err := add(e); err != nil {
			return err
		}
	}
	return d.finish()
}

func tooLarge(t collection.Type, limit int) error {
	return fmt.Errorf("%w: the %s is above the value limit of %d bytes", kv.ErrTooLarge, t, limit)
}

// expiry reads the time at which a field expires.
func (d decoder) expiry() (int64, error) {
	token, _ := d.Token() // nil after an error
	number, _ := token.(json.Number)
	at, err := number.Int64()
	if err != nil || at < 1 || at > collection.MaxExpiry {
		return 0, fmt.Errorf("want an array of two values, or a third with the expiry time in Unix milliseconds from 1 to %d", int64(collection.MaxExpiry))
	}
	return at, nil
}

var errNotPair = errors.New("want an array of two values")

func (d decoder) element(t collection.Type, bracketed bool) (e collection.Element, err error) {
	if t == collection.Stream {
		return d.streamItem()
	}
	if bracketed && !d.consume(json.Delim('[')) {
		return e, errNotPair
	}
	if e.Name, err = d.string(); err != nil {
		return e, err
	}
	switch {
	case !d.More() && bracketed:
		err = errNotPair
	case t == collection.Hash:
		if e.Value, err = d.string(); err == nil && bracketed && d.More() {
			e.Expires, err = d.expiry()
		}
	case t == collection.SortedSet:
		e.Score, err = d.score()
	}
	if err == nil && bracketed && !d.consume(json.Delim(']')) {
		err = errNotPair
	}
	return e, err
}
