package txn

import (
	"bytes"
	"cmp"
	"errors"
	"slices"

	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

// A run finds the keys of a range by a scan of the stores (range_scan.go). It reads the keys that may exist like any
// others. Validation scans the range again, to check that all the others have stayed missing (range_validate.go). Plain
// writes need not know of ranges, and safety depends on no lock. Package txnmodel checks this.

// ErrRangeTooLarge is returned by [Tx.Range] for a range above one of its limits. The program should replace it with an
// error that names them.
var ErrRangeTooLarge = errors.New("the range is too large for a transaction")

// Range selects stored keys.
type Range struct {
	Keys kv.Ranges
	// Only, unless it is nil, selects among those. Any goroutine may call it.
	Only func(key []byte) bool
	// Reverse selects descending order.
	Reverse bool
	// First, unless it is 0, selects only so many of the first keys.
	First int

	// MaxKeys limits the selected keys unless First is set, and MaxBytes limits their values. Neither may be 0.
	MaxKeys, MaxBytes int
	// MaxTombstones, unless it is 0, limits the deleted keys among them.
	MaxTombstones int
}

func (r *Range) selects(key []byte) bool { return r.Only == nil || r.Only(key) }

func (r *Range) exceeded(keys, size int) bool {
	tooManyKeys := r.First == 0 && keys > r.MaxKeys
	return size > r.MaxBytes || tooManyKeys
}

// rangeRead is the part of a range that a run depends on.
type rangeRead struct {
	scan *rangeScan
	// until is the bound after that part. It is empty if that is the whole range.
	until []byte
	only  func(key []byte) bool
}

func (r *rangeRead) contains(key []byte) bool {
	return r.scan.keys.Contains(key) && r.scan.direction().IsBefore(key, r.until) && (r.only == nil || r.only(key))
}

// Range returns the entries of the keys that a range selects, in order. They include the run's own writes. The caller must not
// modify them. The error is ErrRangeTooLarge, or else that of [Tx.Err].
func (tx *Tx) Range(r Range) ([]*kv.Entry, error) {
	order := node.ByKey
	if r.Reverse {
		order = node.ByKeyDescending
	}
	scan := tx.w.scans.of(r.Keys, order)
	scan.attempt = tx.w.cache.Attempt
	wanted := cmp.Or(r.First, r.MaxKeys+1)
	for needed := wanted; ; needed *= 2 { // Some of the candidates may turn out to be missing.
		candidates, until, err := tx.firstCandidates(&r, scan, needed)
		if err != nil {
			return nil, err
		}
		if r.exceeded(tx.countCertain(candidates[:min(wanted, len(candidates))])) {
			return nil, ErrRangeTooLarge
		}
		read := rangeRead{scan: scan, until: until, only: r.Only}
		found := tx.readAll(tx.keysToRead(&read, candidates))
		if tx.err != nil {
			return nil, tx.err
		}
		if len(found) >= wanted {
			found = found[:wanted]
			read.until = boundAfter(scan.direction(), found[wanted-1].Key)
		} else if len(until) > 0 && !tx.Guessed() {
			continue
		}
		tx.ranges = append(tx.ranges, read)
		if r.exceeded(len(found), valueBytes(found)) {
			return nil, ErrRangeTooLarge
		}
		return found, nil
	}
}

// firstCandidates returns a number of the first selected candidates, and the bound after them. If the range has fewer, the
// bound is empty.
func (tx *Tx) firstCandidates(r *Range, scan *rangeScan, needed int) (first []candidate, until []byte, err error) {
	for examined := 0; tx.err == nil; {
		for _, c := range scan.candidates[examined:] {
			if !r.selects(c.key) {
				continue
			}
			first = append(first, c)
			if len(first) == needed {
				return first, boundAfter(scan.direction(), c.key), nil
			}
		}
		examined = len(scan.candidates)
		if scan.complete {
			return first, nil, nil
		}
		if r.MaxTombstones > 0 && len(scan.tombstones) > r.MaxTombstones {
			return nil, nil, ErrRangeTooLarge
		}
		tx.Abort(tx.host.extendScan(tx, scan, needed))
		tx.chargeData()
	}
	return nil, nil, tx.err
}

// countCertain returns the number and the size of the candidates that are known to exist without reading them.
func (tx *Tx) countCertain(candidates []candidate) (keys, size int) {
	for _, c := range candidates {
		k := tx.w.cache.Keys[string(c.key)]
		isWritten := k != nil && k.Next != nil
		if c.isCertain && !isWritten {
			keys++
			size += c.size
		}
	}
	return keys, size
}

// keysToRead returns the candidates together with the keys that the attempt has written, in order.
func (tx *Tx) keysToRead(read *rangeRead, candidates []candidate) [][]byte {
	keys := make([][]byte, len(candidates))
	for i, c := range candidates {
		keys[i] = c.key
	}
	for _, k := range tx.w.keys {
		if k.Next != nil && read.contains(k.Entry.Key) {
			keys = append(keys, k.Entry.Key)
		}
	}
	slices.SortFunc(keys, read.scan.direction().Compare)
	return slices.CompactFunc(keys, bytes.Equal)
}

// readAll returns the entries of those keys that exist.
func (tx *Tx) readAll(keys [][]byte) []*kv.Entry {
	for _, key := range keys {
		tx.Prefetch(key)
	}
	found := make([]*kv.Entry, 0, len(keys))
	for i := 0; i < len(keys) && tx.err == nil; i++ {
		if e := tx.Get(keys[i]); e != nil {
			found = append(found, e)
		}
	}
	return found
}

func valueBytes(entries []*kv.Entry) (total int) {
	for _, e := range entries {
		total += len(e.Value)
	}
	return total
}

// boundAfter returns the bound directly after a key.
func boundAfter(direction derived.Direction, key []byte) []byte {
	if direction == derived.Descending {
		return derived.Ascending.BoundBefore(key)
	}
	return derived.Descending.BoundBefore(key)
}
