package ingest

import "hash/maphash"

const (
	// RepeatBytes is the most memory that a Repeats takes. It holds about a million keys.
	RepeatBytes = 36 << 20
	// bytesPerKey includes the spare capacity of a map.
	bytesPerKey = 36
	// reservedKeys is the number of keys for which memory is reserved at a time.
	reservedKeys = 1 << 12
)

// Repeats finds the records that replace an earlier one, in bounded memory. Once it is full it starts again, so it still
// notices repeats that are close together.
type Repeats struct {
	seed     maphash.Seed
	values   map[uint64]uint64 // the hashes of values, by those of their keys
	most     int
	reserve  func(bytes int) error // may be nil
	reserved int                   // the number of keys whose memory is reserved
}

// NewRepeats returns a Repeats that has seen no record.
func NewRepeats() *Repeats { return newRepeats(RepeatBytes, nil) }

func newRepeats(bytes int, reserve func(bytes int) error) *Repeats {
	return &Repeats{seed: maphash.MakeSeed(), values: map[uint64]uint64{}, most: max(1, bytes/bytesPerKey), reserve: reserve}
}

// makeRoom reserves the memory for a further key.
func (r *Repeats) makeRoom() error {
	if r.reserve == nil || r.reserved >= min(len(r.values), r.most) {
		return nil
	}
	if err := r.reserve(reservedKeys * bytesPerKey); err != nil {
		return err
	}
	r.reserved += reservedKeys
	return nil
}

// Replaces adds a record, and reports whether its key had another value. An empty key replaces nothing, because a node rejects it.
func (r *Repeats) Replaces(key, value []byte) bool {
	keyHash := maphash.Bytes(r.seed, key)
	valueHash := maphash.Bytes(r.seed, value)
	if earlier, ok := r.values[keyHash]; ok {
		return earlier != valueHash && len(key) > 0
	}
	if len(r.values) == r.most {
		clear(r.values)
	}
	r.values[keyHash] = valueHash
	return false
}
