package derived

import (
	"encoding/binary"
	"math"

	"github.com/thunderdb/thunderdb/kv"
)

// OnlyVolatile is the Since of a node.ListRequest with Expiring that wants no changes, only the live [Volatile] keys.
const OnlyVolatile = math.MaxInt64

// Filter selects entries by time. The zero value selects all.
type Filter struct {
	// Since is the lowest Version.Time.
	Since uint64
	// OrVolatile adds the [Volatile] entries of any age.
	OrVolatile bool
}

// Selects reports whether an entry passes the filter.
func (f Filter) Selects(e *kv.Entry) bool {
	return e.Version.Time >= f.Since || (f.OrVolatile && Volatile(e))
}

const (
	hintTag   = "\xffvolatile"
	hintBytes = len(hintTag) + 8
)

// VolatileHint encodes a Filter with OrVolatile as the Prefix of a peer.ScanRequest that has Ranges.
func VolatileHint(since uint64) []byte { return binary.BigEndian.AppendUint64([]byte(hintTag), since) }

// ParseVolatileHint is the inverse of [VolatileHint].
func ParseVolatileHint(hint []byte) (Filter, bool) {
	if len(hint) != hintBytes || string(hint[:len(hintTag)]) != hintTag {
		return Filter{}, false
	}
	return Filter{Since: binary.BigEndian.Uint64(hint[len(hintTag):]), OrVolatile: true}, true
}
