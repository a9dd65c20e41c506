package ingest

import (
	"fmt"
	"hash/maphash"

	"github.com/dustin/go-humanize/english"
)

const (
	// repeatSlots hashes take 16 MiB, and hold about a million keys before the first is forgotten.
	repeatSlots = 2 << 20
	// repeatProbes is the number of neighbouring slots in which a hash may be.
	repeatProbes = 64
)

// repeats counts the records that have the key of an earlier one, in bounded memory. Once it is full, new keys replace
// random older ones, so it still notices repeats that are close together.
type repeats struct {
	seed   maphash.Seed
	hashes []uint64 // 0 is a free slot
	forgot bool     // a hash was replaced

	count   int
	example string
}

func newRepeats(slots int) *repeats {
	return &repeats{seed: maphash.MakeSeed(), hashes: make([]uint64, slots+repeatProbes)}
}

func (r *repeats) add(key []byte) {
	hash := max(1, maphash.Bytes(r.seed, key))
	first := hash % uint64(len(r.hashes)-repeatProbes)
	slots := r.hashes[first : first+repeatProbes]
	for i, slot := range slots {
		switch slot {
		case 0:
			slots[i] = hash
			return
		case hash:
			if r.count == 0 {
				r.example = fmt.Sprintf("%.100q", key)
			}
			r.count++
			return
		}
	}
	slots[(hash>>32)%repeatProbes] = hash
	r.forgot = true
}

// warning describes the repeats, or returns "" if there are none.
func (r *repeats) warning() string {
	if r.count == 0 {
		return ""
	}
	count := english.Plural(r.count, "record replaces", "records replace")
	if r.forgot {
		count = "at least " + count
	}
	return fmt.Sprintf("%s an earlier one with the same key, such as %s", count, r.example)
}
