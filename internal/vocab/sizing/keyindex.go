package sizing

// NearlyFull is the fraction of a store above which it is reported as nearly full.
const NearlyFull = 0.85

// KeyIndexMargin returns how many bytes the rebuild of a key index must leave free for writes, in a store of the given
// capacity. An index may not make its store nearly full, unless it leaves as much space as it takes.
func KeyIndexMargin(index, capacity int64) int64 {
	return min(index, int64((1-NearlyFull)*float64(capacity)))
}

// KeyIndexFits reports whether a store has the space to build a key index of the given size.
func KeyIndexFits(index, free, capacity int64) bool {
	return free-index >= KeyIndexMargin(index, capacity)
}

// SpaceForKeyIndex returns by how many bytes a disk should grow so that a key index fits, or 0 if it already fits.
func SpaceForKeyIndex(index, free, capacity int64) int64 {
	if KeyIndexFits(index, free, capacity) {
		return 0
	}
	missing := index + KeyIndexMargin(index, capacity) - free
	// The margin and the store's reserve grow with the disk, and take up to a third of the added space. A further
	// share of the index allows for larger logs, and for the writes until the next start.
	return missing*3/2 + index/4
}
