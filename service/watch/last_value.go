package watch

import (
	"math"

	"github.com/thunderdb/thunderdb/kv"
)

// A missing key gets a newer tombstone when a transaction releases it. That is no change, but a read cannot tell it
// from a write followed by a deletion. So hints carry the key's last value: a version that none of the values they
// stand for exceeds. It survives when hints are merged.

// anyValue is the last value if hints may be missing.
var anyValue = kv.Version{Time: math.MaxUint64, Node: math.MaxUint64}

func newer(a, b kv.Version) kv.Version {
	if a.Compare(b) > 0 {
		return a
	}
	return b
}

// lastValue is zero if the hint stands only for tombstones.
func (h *hint) lastValue() kv.Version {
	switch {
	case h.Deleted:
		return h.LastValue
	case h.Version.IsZero():
		return anyValue
	}
	return newer(h.Version, h.LastValue)
}

// lastValueAt returns the last value of a key that is missing at a version, given the last value of its new hints.
func (s *state) lastValueAt(version, hinted kv.Version) kv.Version {
	last := newer(s.lastValue, hinted)
	if !s.deleted {
		last = newer(last, s.version)
	}
	if last.Compare(version) > 0 { // A hint can precede its commit, which must then count as news.
		return version
	}
	return last
}

// explains reports whether hints tell nothing beyond the state.
func (s *state) explains(d *dirty) bool {
	missedValue := s.deleted && s.lastValueAt(s.version, d.lastValue) != s.lastValue
	return s.version == d.version && s.deleted == d.deleted && !missedValue
}
