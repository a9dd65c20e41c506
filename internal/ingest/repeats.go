package ingest

import "hash/maphash"

// rememberedKeys take about 35 MiB.
const rememberedKeys = 1 << 20

// Repeats finds the records that replace an earlier one, in bounded memory. Once it is full it starts again, so it still
// notices repeats that are close together.
type Repeats struct {
	seed   maphash.Seed
	values map[uint64]uint64 // the hashes of values, by those of their keys
	most   int
}

// NewRepeats returns a Repeats that has seen no record.
func NewRepeats() *Repeats {
	return &Repeats{seed: maphash.MakeSeed(), values: map[uint64]uint64{}, most: rememberedKeys}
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
