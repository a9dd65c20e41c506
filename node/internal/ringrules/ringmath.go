// Package ringrules has the rules about a ring's members that both the planner and the status report apply: quorums,
// zones, routine failures, holds on the feature level, and mixed stores.
package ringrules

import (
	"slices"

	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/ring"
)

// HasMember reports whether a storage ID is a member of a record.
func HasMember(r *ring.Record, storage uint64) bool {
	return slices.ContainsFunc(r.Members, func(m ring.Member) bool { return m.Storage == storage })
}

// HasRemoved reports whether a record lists a storage ID as removed.
func HasRemoved(r *ring.Record, storage uint64) bool {
	return slices.ContainsFunc(r.Removed, func(o ring.Removed) bool { return o.Storage == storage })
}

// Mentions reports whether a record lists a storage ID, as a member or as removed.
func Mentions(r *ring.Record, storage uint64) bool {
	return HasMember(r, storage) || HasRemoved(r, storage)
}

// Forgotten returns a function that reports whether a record removes a storage ID without a drain.
func Forgotten(r *ring.Record) func(storage uint64) bool {
	forgotten := map[uint64]bool{}
	for _, o := range r.Removed {
		if o.Forgotten {
			forgotten[o.Storage] = true
		}
	}
	return func(storage uint64) bool { return forgotten[storage] }
}

// FindMember returns the newest member of the live versions that has a name and is not forgotten.
func FindMember(live []*ring.Ring, forgotten func(storage uint64) bool, name string) (ring.Member, bool) {
	for _, r := range slices.Backward(live) {
		if at := r.Index(name); at >= 0 && !forgotten(r.Members()[at].Storage) {
			return r.Members()[at], true
		}
	}
	return ring.Member{}, false
}

// NewStores returns the members of a record whose stores are not in an earlier ring.
func NewStores(before *ring.Ring, r *ring.Record) []ring.Member {
	return slices.DeleteFunc(slices.Clone(r.Members), func(m ring.Member) bool { return before.IndexOf(m.Storage) >= 0 })
}

// Majority reports whether a condition holds for a majority of a record's members.
func Majority(r *ring.Record, holds func(ring.Member) bool) bool {
	count := 0
	for _, m := range r.Members {
		if holds(m) {
			count++
		}
	}
	return count >= quorum.Majority(len(r.Members))
}

// ReadQuorum returns how many of n replicas intersect every majority.
func ReadQuorum(n int) int { return n - quorum.Majority(n) + 1 }

// HasReadQuorum reports whether a partition has a read quorum without the lost members, which are given by index.
func HasReadQuorum(r *ring.Ring, partition int, lost []bool) bool {
	replicas := r.Replicas(partition)
	left := 0
	for _, at := range replicas {
		if !lost[at] {
			left++
		}
	}
	return left >= ReadQuorum(len(replicas))
}

// KeepsReadQuorums reports whether every partition has a read quorum in each ring without the members that are gone.
func KeepsReadQuorums(rings []*ring.Ring, gone func(storage uint64) bool) bool {
	for _, r := range rings {
		lost := make([]bool, len(r.Members()))
		for at, m := range r.Members() {
			lost[at] = gone(m.Storage)
		}
		for p := range r.Partitions() {
			if !HasReadQuorum(r, p, lost) {
				return false
			}
		}
	}
	return true
}

// HasOrphans reports whether all replicas of some partition are gone.
func HasOrphans(r *ring.Ring, gone func(storage uint64) bool) bool {
	survives := func(at int) bool { return !gone(r.Members()[at].Storage) }
	for p := range r.Partitions() {
		if !slices.ContainsFunc(r.Replicas(p), survives) {
			return true
		}
	}
	return false
}
