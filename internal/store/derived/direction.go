package derived

import (
	"bytes"
	"encoding/base64"
	"errors"
	"slices"
	"strings"

	"github.com/thunderdb/thunderdb/kv"
)

// A bound is a position between keys. It divides those that are bytewise smaller from the rest, as the start and the end
// of a kv.Range do. An empty bound sets no limit. "Before" and "after" refer to the order of the direction.

// Compare is negative if key a comes before key b, positive if it comes after b, and 0 if they are equal.
func (d Direction) Compare(a, b []byte) int {
	if d == Descending {
		return bytes.Compare(b, a)
	}
	return bytes.Compare(a, b)
}

// Bounds returns the bounds before and after the keys of a range.
func (d Direction) Bounds(r kv.Range) (before, after []byte) {
	if d == Descending {
		return r.End, r.Start
	}
	return r.Start, r.End
}

// Between returns the keys after one bound and before another. It is the inverse of Bounds.
func (d Direction) Between(from, until []byte) kv.Range {
	start, end := d.Bounds(kv.Range{Start: from, End: until})
	return kv.Range{Start: start, End: end}
}

// BoundBefore returns the bound directly before a key. It may be key itself.
func (d Direction) BoundBefore(key []byte) []byte {
	if d == Descending {
		return slices.Concat(key, []byte{0})
	}
	return key
}

// From returns the keys after a bound.
func (d Direction) From(bound []byte) kv.Range { return d.Between(bound, nil) }

// Until returns the keys before a bound.
func (d Direction) Until(bound []byte) kv.Range { return d.Between(nil, bound) }

// IsBefore reports whether a key comes before a bound.
func (d Direction) IsBefore(key, bound []byte) bool { return contains(d.Until(bound), key) }

// IsAfter reports whether a key comes after a bound.
func (d Direction) IsAfter(key, bound []byte) bool { return contains(d.From(bound), key) }

// Earlier returns the bound that has fewer keys before it.
func (d Direction) Earlier(a, b []byte) []byte {
	_, bound := d.Bounds(d.Until(a).Intersect(d.Until(b)))
	return bound
}

// descendingMark starts the text of a descending bound. It is not in the alphabet of the rest.
const descendingMark = "~"

// FormatBound returns a bound and its direction as text for a cursor. It needs no escaping in a URL, and has no period.
func (d Direction) FormatBound(bound []byte) string {
	text := base64.RawURLEncoding.EncodeToString(bound)
	if d == Descending {
		return descendingMark + text
	}
	return text
}

// ParseBound is the inverse of FormatBound. It refuses the text of the other direction.
func (d Direction) ParseBound(text string) ([]byte, error) {
	encoded, isDescending := strings.CutPrefix(text, descendingMark)
	bound, err := base64.RawURLEncoding.DecodeString(encoded)
	switch {
	case err != nil:
		return nil, errors.New("it is not from a sorted listing")
	case isDescending && d != Descending:
		return nil, errors.New("it is from a reverse listing, and this one is not in reverse")
	case !isDescending && d == Descending:
		return nil, errors.New("it is from an ascending listing, and this one is in reverse")
	}
	return bound, nil
}

func contains(r kv.Range, key []byte) bool {
	return bytes.Compare(key, r.Start) >= 0 && kv.Before(key, r.End)
}
