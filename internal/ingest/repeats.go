package ingest

import "hash/maphash"

const (
	// repeatSlots take 24 MiB, and hold about a million keys before the first is forgotten.
	repeatSlots = 2 << 20
	// repeatProbes is the number of neighbouring slots in which a key may be.
	repeatProbes = 64
)

// repeats finds the records that replace an earlier one, in bounded memory. Once it is full, new keys displace
// random older ones, so it still notices repeats that are close together.
type repeats struct {
	seed   maphash.Seed
	keys   []uint64 // hashes; 0 is a free slot
	values []uint32 // the hash of each key's value
}

func newRepeats(slots int) *repeats {
	return &repeats{seed: maphash.MakeSeed(), keys: make([]uint64, slots+repeatProbes), values: make([]uint32, slots+repeatProbes)}
}

// replaces adds a record, and reports whether its key had another value.
func (r *repeats) replaces(key, value []byte) bool {
	keyHash := max(1, maphash.Bytes(r.seed, key))
	valueHash := uint32(maphash.Bytes(r.seed, value))
	first := keyHash % uint64(len(r.keys)-repeatProbes)
	slot := first + (keyHash>>32)%repeatProbes
	for i := first; i < first+repeatProbes; i++ {
		if r.keys[i] == keyHash {
			return r.values[i] != valueHash
		}
		if r.keys[i] == 0 {
			slot = i
			break
		}
	}
	r.keys[slot] = keyHash
	r.values[slot] = valueHash
	return false
}
