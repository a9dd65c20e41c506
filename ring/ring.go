package ring

import (
	"slices"

	"github.com/thunderdb/thunderdb/kv"
)

// Ring is the partition table of one [Record]. It never changes, and so it is
// safe for concurrent use.
type Ring struct {
	rec      Record
	index    map[string]int // name to index in rec.Members
	storages map[uint64]int // storage identity to index in rec.Members
	replicas int            // rec.Replicas, but no more than there are members
	// table holds for each partition in turn its replicas, as indexes into
	// rec.Members, the owner first.
	table []int
	// left and need are nil but for a ring that is [Left]: then these are the replicas
	// of each partition, and how many of them are needed.
	left  [][]int
	need  []int
	owned []int // partitions that each member owns
	held  []int // partitions that each member holds, as owner or not
}

// New returns the ring that rec describes. It keeps no reference to rec's
// memory. The error wraps [ErrInvalid] and names what is wrong.
func New(rec Record) (*Ring, error) {
	if err := rec.Validate(); err != nil {
		return nil, err
	}
	r := &Ring{
		rec:      rec.clone(),
		index:    make(map[string]int, len(rec.Members)),
		storages: make(map[uint64]int, len(rec.Members)),
		replicas: min(rec.Replicas, len(rec.Members)),
	}
	for i, m := range r.rec.Members {
		r.index[m.Name] = i
		if m.Storage != 0 {
			r.storages[m.Storage] = i
		}
	}
	r.table = fillTable(r.rec, r.replicas)
	r.count()
	return r, nil
}

// count fills owned and held.
func (r *Ring) count() {
	r.owned, r.held = make([]int, len(r.rec.Members)), make([]int, len(r.rec.Members))
	for p := range r.rec.Partitions {
		for rank, m := range r.Replicas(p) {
			if rank == 0 {
				r.owned[m]++
			}
			r.held[m]++
		}
	}
}

// Record returns a copy of the record that the ring was made of. Its Replicas
// are what was asked for, also where there are fewer members.
func (r *Ring) Record() Record { return r.rec.clone() }

// Version returns the version of the ring's record.
func (r *Ring) Version() uint64 { return r.rec.Version }

// Cluster returns the identity of the cluster, as the record says it.
func (r *Ring) Cluster() string { return r.rec.Cluster }

// Partitions returns the number of partitions.
func (r *Ring) Partitions() int { return r.rec.Partitions }

// Members returns the members in the record's order. The slice is the ring's
// own and must not be modified.
func (r *Ring) Members() []Member { return r.rec.Members }

// Index returns the index in Members of the member called name, -1 where
// there is none.
func (r *Ring) Index(name string) int {
	if i, ok := r.index[name]; ok {
		return i
	}
	return -1
}

// IndexOf returns the index in Members of the member with a storage identity,
// -1 where there is none.
func (r *Ring) IndexOf(storage uint64) int {
	if i, ok := r.storages[storage]; ok {
		return i
	}
	return -1
}

// Partition returns the partition of key, 0 up to Partitions.
func (r *Ring) Partition(key []byte) int { return kv.Partition(key, r.rec.Partitions) }

// Copies returns how many replicas a partition has: as many as the record asks for,
// or as there are members.
func (r *Ring) Copies() int { return r.replicas }

// Replicas returns the members that hold a partition, the owner first, as
// indexes into Members: Copies of them, but fewer where some are gone for good, see
// [Left]. The slice is the ring's own and must not be modified. It panics where there
// is no such partition.
func (r *Ring) Replicas(partition int) []int {
	if r.left != nil {
		return r.left[partition]
	}
	from := partition * r.replicas
	return r.table[from : from+r.replicas : from+r.replicas]
}

// Majority returns how many of a partition's replicas have to answer a read, so that
// one of them has whatever a majority was given.
func (r *Ring) Majority(partition int) int {
	if r.need != nil {
		return r.need[partition]
	}
	return r.replicas/2 + 1
}

// Holds reports whether a member, by its index in Members, is one of a
// partition's replicas. No member has the index -1.
func (r *Ring) Holds(partition, member int) bool {
	return slices.Contains(r.Replicas(partition), member)
}

// SameReplicas reports whether a partition has the same replicas in both rings, by storage
// identity and in the same order.
func (r *Ring) SameReplicas(other *Ring, partition int) bool {
	return slices.EqualFunc(r.Replicas(partition), other.Replicas(partition), func(a, b int) bool {
		return r.rec.Members[a].Storage == other.rec.Members[b].Storage
	})
}

// Owner returns the index in Members of the owner of key's partition.
func (r *Ring) Owner(key []byte) int { return r.Replicas(r.Partition(key))[0] }

// Owned returns how many partitions a member owns, by its index in Members.
func (r *Ring) Owned(member int) int { return r.owned[member] }

// Held returns how many partitions a member holds, as owner or not, by its
// index in Members.
func (r *Ring) Held(member int) int { return r.held[member] }
