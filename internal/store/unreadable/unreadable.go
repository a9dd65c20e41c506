// Package unreadable describes keys whose values cannot be read, although their replicas answer. A large collection gets
// into that state if a recovery leaves it with missing pages, or with pages of different ages.
package unreadable

import (
	"fmt"
	"slices"

	"github.com/dustin/go-humanize/english"

	"github.com/thunderdb/thunderdb/internal/store/namespace"
)

// Advice says what to do about unreadable keys. A restore writes only missing keys.
const Advice = "Delete or overwrite each such key. To get a deleted one back from a backup, run `thunderdb restore TARGET --key KEY`."

// Unnamed replaces [Report.String] for a client that may not list all keys.
const Unnamed = "some keys are damaged and cannot be read or backed up; their names need the permission to read all keys"

// MaxKeys is the number of keys that a node remembers.
const MaxKeys = 100

// maxNamed is the number of keys that a message names.
const maxNamed = 20

// Report lists unreadable keys.
type Report struct {
	// Keys are in their stored form, which includes the database. A key may appear more than once.
	Keys [][]byte `json:"keys"`
}

// String returns a sentence that names the keys. It is safe to print on a terminal.
func (r *Report) String() string {
	var names []string
	for _, stored := range r.Keys {
		names = append(names, Name(stored))
	}
	slices.Sort(names)
	names = slices.Compact(names)
	count := len(names)
	if count > maxNamed {
		names = append(names[:maxNamed], "others")
	}
	return fmt.Sprintf("the %s %s %s damaged and cannot be read or backed up",
		english.PluralWord(count, "key", ""), english.WordSeries(names, "and"), english.PluralWord(count, "is", "are"))
}

// Name quotes a stored key, and adds its database unless that is the default.
func Name(stored []byte) string {
	db, key := namespace.Split(stored)
	if db == 0 {
		return fmt.Sprintf("%q", key)
	}
	return fmt.Sprintf("%q (database %d)", key, db)
}
