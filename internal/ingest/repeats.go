package ingest

import "hash/maphash"

const (
	// maxRepeatKeys is the most keys in each of the two generations of a Repeats. Together they take 36 MiB.
	maxRepeatKeys = 1 << 19
	// bytesPerKey is for both generations, and includes the spare capacity of a map.
	bytesPerKey = 2 * 36
	// repeatStep is the size of a generation at first, and by which it grows.
	repeatStep = 1 << 12
)

// Repeats finds the records that replace an earlier one, in bounded memory. Once it is full it forgets the older half of
// its keys, so it always notices a repeat within one generation.
type Repeats struct {
	seed          maphash.Seed
	recent, older map[uint64]uint64 // the hashes of values, by those of their keys
	most          int
	mayGrow       func(bytes int) bool
}

// NewRepeats returns a Repeats that has seen no record. It asks mayGrow, unless that is nil, before it takes more memory.
func NewRepeats(mayGrow func(bytes int) bool) *Repeats {
	return &Repeats{seed: maphash.MakeSeed(), recent: map[uint64]uint64{}, older: map[uint64]uint64{}, most: repeatStep, mayGrow: mayGrow}
}

// makeRoom grows, or else starts a generation.
func (r *Repeats) makeRoom() {
	if r.most < maxRepeatKeys && (r.mayGrow == nil || r.mayGrow(repeatStep*bytesPerKey)) {
		r.most += repeatStep
		return
	}
	r.recent, r.older = r.older, r.recent
	clear(r.recent)
}

// Replaces adds a record, and reports whether its key had another value. An empty key replaces nothing, because a node rejects it.
func (r *Repeats) Replaces(key, value []byte) bool {
	keyHash := maphash.Bytes(r.seed, key)
	valueHash := maphash.Bytes(r.seed, value)
	earlier, isKnown := r.recent[keyHash]
	if !isKnown {
		earlier, isKnown = r.older[keyHash]
		if len(r.recent) == r.most {
			r.makeRoom()
		}
	}
	r.recent[keyHash] = valueHash
	return isKnown && earlier != valueHash && len(key) > 0
}
