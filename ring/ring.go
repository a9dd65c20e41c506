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
	storages map[uint64]int // storage ID to index in rec.Members
	replicas int            // rec.Replicas, capped at the number of members
	// table lists the replicas of all partitions consecutively, as indexes into rec.Members. Each partition's
	// owner comes first.
	table []int
	// left and need are set only in a ring returned by [Left]. They hold each partition's replicas and the size
	// of its read quorum.
	left  [][]int
	need  []int
	owned []int // number of partitions that each member owns
	held  []int // number of partitions that each member holds, including those it owns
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

// count computes how many partitions each member owns and holds.
func (r *Ring) count() {
	r.owned = make([]int, len(r.rec.Members))
	r.held = make([]int, len(r.rec.Members))
	for p := range r.rec.Partitions {
		for rank, m := range r.Replicas(p) {
			if rank == 0 {
				r.owned[m]++
			}
			r.held[m]++
		}
	}
}

// Record returns a copy of the record that the ring was built from. Its Replicas field is the requested
// replication factor, even if the ring has fewer members.
func (r *Ring) Record() Record { return r.rec.clone() }

// Version returns the version of the ring's record.
func (r *Ring) Version() uint64 { return r.rec.Version }

// Cluster returns the cluster ID.
func (r *Ring) Cluster() string { return r.rec.Cluster }

// Partitions returns the number of partitions.
func (r *Ring) Partitions() int { return r.rec.Partitions }

// Members returns the members in the record's order. The caller must not modify the slice.
func (r *Ring) Members() []Member { return r.rec.Members }

// Index returns the index in [Ring.Members] of the member with the given name, or -1 if there is none.
func (r *Ring) Index(name string) int {
	if i, ok := r.index[name]; ok {
		return i
	}
	return -1
}

// IndexOf returns the index in [Ring.Members] of the member with the given storage ID, or -1 if there is none.
func (r *Ring) IndexOf(storage uint64) int {
	if i, ok := r.storages[storage]; ok {
		return i
	}
	return -1
}

// Partition returns the partition that key belongs to, from 0 to Partitions()-1.
func (r *Ring) Partition(key []byte) int { return kv.Partition(key, r.rec.Partitions) }

// Copies returns the effective replication factor: Record.Replicas or the number of members, whichever is
// smaller.
func (r *Ring) Copies() int { return r.replicas }

// Replicas returns the members that hold a partition, as indexes into [Ring.Members], with the owner first.
// There are [Ring.Copies] of them, except that the number can differ in a ring returned by [Left]. The caller
// must not modify the slice. Replicas panics if the partition is out of range.
func (r *Ring) Replicas(partition int) []int {
	if r.left != nil {
		return r.left[partition]
	}
	from := partition * r.replicas
	return r.table[from : from+r.replicas : from+r.replicas]
}

// Majority returns the size of a partition's read quorum: the number of replicas that a read must hear from to
// see every write that a majority has stored.
func (r *Ring) Majority(partition int) int {
	if r.need != nil {
		return r.need[partition]
	}
	return r.replicas/2 + 1
}

// Holds reports whether a member is a replica of the partition. member is an index into [Ring.Members]. Holds
// returns false for -1, so the result of [Ring.Index] can be passed unchecked.
func (r *Ring) Holds(partition, member int) bool {
	return slices.Contains(r.Replicas(partition), member)
}

// SameReplicas reports whether a partition has the same replicas in the same order in both rings. It compares
// members by storage ID.
func (r *Ring) SameReplicas(other *Ring, partition int) bool {
	return slices.EqualFunc(r.Replicas(partition), other.Replicas(partition), func(a, b int) bool {
		return r.rec.Members[a].Storage == other.rec.Members[b].Storage
	})
}

// Owner returns the index in Members of the owner of key's partition.
func (r *Ring) Owner(key []byte) int { return r.Replicas(r.Partition(key))[0] }

// Owned returns the number of partitions that a member owns. member is an index into [Ring.Members].
func (r *Ring) Owned(member int) int { return r.owned[member] }

// Held returns the number of partitions that a member holds, including those it owns. member is an index into
// [Ring.Members].
func (r *Ring) Held(member int) int { return r.held[member] }
