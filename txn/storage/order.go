package storage

import "slices"

// GroupByPartition reorders many keys so that those of a partition are adjacent, and keep their order. A disk store
// has them in the same blocks, and updates a partition's summary once per write batch. The first ChunkOps keys stay
// in place, because callers put the most urgent ones there.
func GroupByPartition[K any](s *Store, keys []K, name func(K) []byte) {
	if len(keys) <= 2*RoundTripOps {
		return
	}
	r := s.Node.Ring()
	if r == nil {
		return
	}
	rest := keys[ChunkOps:]
	groups := make([][]K, r.Partitions())
	for _, key := range rest {
		p := r.Partition(name(key))
		groups[p] = append(groups[p], key)
	}
	copy(rest, slices.Concat(groups...))
}
