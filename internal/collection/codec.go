package collection

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/thunderdb/thunderdb/kv"
)

const (
	formatInline   = 1
	formatExpiring = 3
	maxHeader      = 1 + binary.MaxVarintLen32
)

// ErrInvalid is returned for bytes or elements that do not form a collection of the given type.
var ErrInvalid = errors.New("invalid collection")

func invalid(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrInvalid, fmt.Sprintf(format, args...))
}

// Open returns the inline collection in a stored value, without copying it. It checks the framing, so that
// no method can read out of bounds. Use [Validate] for untrusted input.
func Open(t Type, value []byte) (Collection, error) {
	switch {
	case !t.isCollection():
		return Collection{}, invalid("the type is %s", t)
	case len(value) == 0:
		return Collection{}, invalid("the header is missing")
	case value[0] == formatTree:
		return Collection{}, invalid("its elements are in pages, which only a transaction can read")
	case value[0] == formatExpiring && t == Hash:
		t = expiringHash
	case value[0] != formatInline:
		return Collection{}, invalid("this version of ThunderDB cannot read format %d", value[0])
	}
	count, n := binary.Uvarint(value[1:])
	if n <= 0 || count == 0 || count > uint64(len(value)) {
		return Collection{}, invalid("the element count is out of range")
	}
	c := Collection{typ: t, data: value, start: 1 + n, count: int(count)}
	if t == expiringHash {
		c.start += timeBytes
	}
	if t.paired() {
		count *= 2
	}
	at := c.start
	for ; count > 0 && at < len(value); count-- {
		size := uint64(value[at])
		n := 1
		if size >= 0x80 {
			size, n = binary.Uvarint(value[at:])
			if n <= 0 || size > uint64(len(value)) {
				break
			}
		}
		at += n + int(size)
	}
	if count > 0 || at != len(value) {
		return Collection{}, invalid("the size does not match the element count")
	}
	if t == expiringHash {
		if err := c.checkExpiries(); err != nil {
			return Collection{}, err
		}
	}
	return c, nil
}

// Decode returns the elements of a stored value in order. They refer to value.
func Decode(t Type, value []byte) ([]Element, error) {
	c, err := Open(t, value)
	if err != nil {
		return nil, err
	}
	return c.Slice(0, c.Len()), nil
}

// Encode returns the stored form of elements, which need not be sorted. It returns ErrInvalid if
// there are none, a score is NaN, or a name occurs twice in anything but a list.
func Encode(t Type, elements []Element) ([]byte, error) {
	switch {
	case !t.isCollection():
		return nil, invalid("the type is %s", t)
	case len(elements) == 0:
		return nil, invalid("a %s needs at least one element", t)
	}
	if t != List {
		seen := make(map[string]bool, len(elements))
		for _, e := range elements {
			switch {
			case seen[string(e.Name)]:
				return nil, invalid("%.64q occurs twice", e.Name)
			case math.IsNaN(e.Score):
				return nil, invalid("the score of %.64q is not a number", e.Name)
			}
			seen[string(e.Name)] = true
		}
	}
	if t.sorted() {
		elements = slices.SortedFunc(slices.Values(elements), Compare)
	}
	c := New(t)
	c.Splice(0, 0, elements...)
	return c.Bytes(), nil
}

// Validate returns ErrInvalid unless value is exactly what [Encode] produces for its elements,
// apart from the key's expiry.
func Validate(t Type, value []byte) error {
	elements, err := Decode(t, value)
	if err != nil {
		return err
	}
	canonical, err := Encode(t, elements)
	stored := kv.Entry{Value: value, ContentType: t.ContentType()}
	SetKeyExpiry(&stored, 0)
	if err == nil && !slices.Equal(canonical, stored.Value) {
		err = invalid("the elements are out of order or not in canonical form")
	}
	return err
}
