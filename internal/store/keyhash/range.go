package keyhash

// SlotRange is one of Parts equal, consecutive ranges of slots. Index counts from 0. The zero value has all
// slots, and stands for a client that does not use Redis Cluster.
type SlotRange struct{ Index, Parts int }

// IsZero reports whether r is the zero value.
func (r SlotRange) IsZero() bool { return r.Parts == 0 }

// SlotRangeOf returns the one of parts ranges that contains a slot.
func SlotRangeOf(slot, parts int) SlotRange {
	return SlotRange{Index: ((slot+1)*parts - 1) / Slots, Parts: parts}
}

// Bounds returns the first and the last slot.
func (r SlotRange) Bounds() (first, last int) {
	parts := max(1, r.Parts)
	return r.Index * Slots / parts, (r.Index+1)*Slots/parts - 1
}

// HasKey reports whether the slot of a key is in the range.
func (r SlotRange) HasKey(key []byte) bool {
	return r.Parts <= 1 || SlotRangeOf(Slot(string(key)), r.Parts) == r
}

// ID returns a small number that no other range has. It is 0 for the zero value.
func (r SlotRange) ID() uint64 {
	if r.IsZero() {
		return 0
	}
	return uint64(r.Parts*(r.Parts-1)/2 + r.Index + 1)
}

// Share returns the range's equal share of a total. The shares of all ranges add up to the total.
func (r SlotRange) Share(total int64) int64 {
	parts := int64(max(1, r.Parts))
	return (total + int64(r.Index)) / parts
}
