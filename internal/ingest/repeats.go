package ingest

import "hash/maphash"

const (
	// maxRepeatKeys is the most keys that a Repeats remembers. They take 36 MiB.
	maxRepeatKeys = 1 << 20
	// bytesPerKey includes the spare capacity of a map.
	bytesPerKey = 36
	// repeatStep is the number of keys that a Repeats remembers at first, and by which it grows.
	repeatStep = 1 << 12
)

// Repeats finds the records that replace an earlier one, in bounded memory. Once it is full it starts again, so it still
// notices repeats that are close together.
type Repeats struct {
	seed    maphash.Seed
	values  map[uint64]uint64 // the hashes of values, by those of their keys
	most    int
	mayGrow func(bytes int) bool // may be nil
}

// NewRepeats returns a Repeats that has seen no record.
func NewRepeats() *Repeats {
	return &Repeats{seed: maphash.MakeSeed(), values: map[uint64]uint64{}, most: repeatStep}
}

// makeRoom grows, or else forgets all keys.
func (r *Repeats) makeRoom() {
	if r.most < maxRepeatKeys && (r.mayGrow == nil || r.mayGrow(repeatStep*bytesPerKey)) {
		r.most += repeatStep
		return
	}
	clear(r.values)
}

// Replaces adds a record, and reports whether its key had another value. An empty key replaces nothing, because a node rejects it.
func (r *Repeats) Replaces(key, value []byte) bool {
	keyHash := maphash.Bytes(r.seed, key)
	valueHash := maphash.Bytes(r.seed, value)
	if earlier, ok := r.values[keyHash]; ok {
		return earlier != valueHash && len(key) > 0
	}
	if len(r.values) == r.most {
		r.makeRoom()
	}
	r.values[keyHash] = valueHash
	return false
}
