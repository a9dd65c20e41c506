package ring

import "slices"

// Left returns the ring to read from after members were force-removed.
//
// read is the ring version that reads would normally use. live holds all versions still in use, oldest first,
// including read. The versions created since the removal have a different cluster ID than the earlier ones.
// gone reports whether a storage ID was removed.
//
// Each partition gets its replicas from the first rule that applies:
//
//   - If enough of its replicas in read survive to overlap every majority, it keeps those replicas.
//   - If any of its replicas in the versions before the removal survive, it gets all of them, and a read must
//     hear from each one.
//   - Otherwise its data is lost. It starts empty on its replicas in the first version after the removal.
//
// The result has the same record as read, except for the members.
func Left(read *Ring, live []*Ring, gone func(storage uint64) bool) *Ring {
	now := live[len(live)-1].Cluster()
	since := slices.IndexFunc(live, func(r *Ring) bool { return r.Cluster() == now })
	out := &Ring{
		rec: read.rec, replicas: read.replicas, index: map[string]int{}, storages: map[uint64]int{},
		left: make([][]int, read.Partitions()), need: make([]int, read.Partitions()),
	}
	out.rec.Members = nil
	for p := range out.left {
		majority := read.Majority(p)
		out.take(p, read, gone)
		if left := len(out.left[p]); left > read.replicas-majority {
			out.need[p] = min(majority, left)
			continue
		}
		for _, r := range live[:since] {
			out.take(p, r, gone)
		}
		out.need[p] = len(out.left[p])
		if out.need[p] == 0 {
			out.take(p, live[since], gone)
			out.need[p] = min(live[since].Majority(p), len(out.left[p]))
		}
	}
	out.count()
	return out
}

// take adds the replicas that partition p has in the ring from, skipping force-removed members.
func (r *Ring) take(p int, from *Ring, gone func(storage uint64) bool) {
	for _, at := range from.Replicas(p) {
		m := from.rec.Members[at]
		if gone(m.Storage) {
			continue
		}
		if _, known := r.storages[m.Storage]; !known {
			r.index[m.Name] = len(r.rec.Members)
			r.storages[m.Storage] = len(r.rec.Members)
			r.rec.Members = append(r.rec.Members, m)
		}
		if at := r.storages[m.Storage]; !r.Holds(p, at) {
			r.left[p] = append(r.left[p], at)
		}
	}
}
