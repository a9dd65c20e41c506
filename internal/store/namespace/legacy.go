package namespace

import (
	"bytes"
	"slices"

	"github.com/thunderdb/thunderdb/kv"
)

// Releases 87364f8 and 5c5d0bd stored every key as it is. A legacy key is one that they stored and
// that starts with the marker. Package node moves such keys to their escaped form.

// escape starts the stored form of every key of database 0 that starts with the marker.
const escape = marker + "\x00" + marker

// Escaped reports whether stored is the escaped form of a key of database 0.
func Escaped(stored []byte) bool {
	return len(stored) >= len(escape) && string(stored[:len(escape)]) == escape
}

// LegacyRecord returns the stored key under which members record their progress in moving legacy keys.
func LegacyRecord() []byte { return Internal.Key([]byte("upgrade/legacy-keys")) }

// Marked returns the range of the keys that start with the marker.
func Marked() kv.Range { return kv.PrefixRange([]byte(marker)) }

// Ranges returns the stored keys of a namespace.
func (id ID) Ranges() kv.Ranges {
	if id != 0 {
		return kv.Ranges{kv.PrefixRange(id.mark(nil))}
	}
	return kv.Ranges{{End: Marked().Start}, kv.PrefixRange([]byte(escape)), {Start: Marked().End}}
}

// Malformed reports whether stored has the marker, but is the stored form of no key.
func Malformed(stored []byte) bool {
	if !marked(stored) || Escaped(stored) {
		return false
	}
	return len(stored) <= Overhead || stored[len(marker)] == 0 || ID(stored[len(marker)]) > Internal
}

// internalPrefixes start all internal keys that any release has written below feature level 2, also during a hold.
var internalPrefixes = []string{"config/", "imports", "receipt/", "script/", "scripts/", "txn/", "upgrade/", "watch/"}

// Unclaimed returns the ranges that can hold only legacy keys even after release 85f0f7e has used
// the namespaces.
func Unclaimed() (free kv.Ranges) {
	used := kv.Ranges{kv.PrefixRange([]byte(escape))}
	for db := ID(1); db < Databases; db++ { // no client can store an empty key
		used = append(used, kv.Range{Start: db.mark([]byte{0}), End: (db + 1).mark(nil)})
	}
	for _, prefix := range internalPrefixes {
		used = append(used, kv.PrefixRange(Internal.mark([]byte(prefix))))
	}
	slices.SortFunc(used, func(a, b kv.Range) int { return bytes.Compare(a.Start, b.Start) })
	rest := Marked()
	for _, r := range used {
		free = append(free, kv.Range{Start: rest.Start, End: r.Start})
		rest.Start = r.End
	}
	return append(free, rest)
}

// StoredRanges returns the stored form of the clients' keys in a range, in the namespaces from first up to, but excluding, end.
func StoredRanges(first, end ID, keys kv.Range) kv.Ranges {
	var all kv.Ranges
	for id := first; id < end; id++ {
		wanted := kv.Range{Start: id.Key(keys.Start)}
		if len(keys.End) > 0 {
			wanted.End = id.Key(keys.End)
		}
		all = append(all, id.Ranges().Intersect(wanted)...)
	}
	slices.SortFunc(all, func(a, b kv.Range) int { return bytes.Compare(a.Start, b.Start) })
	return all
}
