package topology

import (
	"iter"
	"slices"

	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node/internal/ringrules"
	"github.com/thunderdb/thunderdb/ring"
)

// Progress holds the highest ring version for which a member has completed each step of a rebalance. The
// counters never decrease, so messages that carry them may safely be delayed, duplicated or reordered.
type Progress struct {
	// Ack is the newest version that the member has acknowledged: it knows the version, and has finished all
	// requests admitted under older ones.
	Ack uint64 `json:"ack"`
	// Sync is the newest version for which the member has copied all its partitions.
	Sync uint64 `json:"sync"`
	// Done is the newest version to which the member has switched its reads, after all members synchronized it.
	Done uint64 `json:"done"`
}

func acked(p Progress) uint64  { return p.Ack }
func synced(p Progress) uint64 { return p.Sync }
func done(p Progress) uint64   { return p.Done }

// merge returns the maximum of each counter.
func (p Progress) merge(o Progress) Progress {
	return Progress{Ack: max(p.Ack, o.Ack), Sync: max(p.Sync, o.Sync), Done: max(p.Done, o.Done)}
}

// members yields the members of all live versions up to v, some of them more than once.
func (h *hardState) members(v uint64) iter.Seq[ring.Member] {
	return func(yield func(ring.Member) bool) {
		for _, r := range h.Records {
			if h.isCancelled(r.Version) {
				continue
			}
			for _, m := range r.Members {
				if r.Version > v || !yield(m) {
					return
				}
			}
		}
	}
}

// behind returns the members of the live versions up to v that have not completed the given step for v. It
// omits forgotten members.
func (h *hardState) behind(v uint64, step func(Progress) uint64) []ring.Member {
	var out []ring.Member
	seen := map[uint64]bool{}
	for m := range h.members(v) {
		if step(h.Progress[m.Storage]) < v && !seen[m.Storage] {
			seen[m.Storage] = true
			if _, forgotten := h.removed(m.Storage); !forgotten {
				out = append(out, m)
			}
		}
	}
	return out
}

// all reports whether every member of the live versions up to v has completed the given step for v. It ignores
// forgotten members.
func (h *hardState) all(v uint64, step func(Progress) uint64) bool {
	for m := range h.members(v) {
		if step(h.Progress[m.Storage]) < v {
			if _, forgotten := h.removed(m.Storage); !forgotten {
				return false
			}
		}
	}
	return true
}

// awaited returns the members that have yet to complete the current step for the newest version.
func (h *hardState) awaited() []ring.Member {
	first := acked
	if h.Fence >= h.hi() { // Synchronization has begun, possibly before all members have acknowledged.
		first = func(p Progress) uint64 { return min(p.Ack, p.Sync) }
	}
	for _, step := range []func(Progress) uint64{first, synced, done} {
		if behind := h.behind(h.hi(), step); len(behind) > 0 {
			return behind
		}
	}
	return nil
}

// allSynced reports whether every member of version v has synced it, and none has been
// forgotten since. A counter above the newest known version may have skipped v; see veto.go.
func (h *hardState) allSynced(v uint64) bool {
	return !h.isCancelled(v) && !slices.ContainsFunc(h.record(v).Members, func(m ring.Member) bool {
		_, forgotten := h.removed(m.Storage)
		synced := h.Progress[m.Storage].Sync
		return forgotten || synced < v || synced > h.hi()
	})
}

// toSync returns the version that this node has to sync next, 0 if there is none yet. It waits
// until all have acknowledged that version, unless the fence is up here already; see bypass.go.
func (h *hardState) toSync() uint64 {
	v := max(h.own().Sync, h.Read) + 1 // Versions up to h.Read are already fully synchronized.
	for h.isCancelled(v) {
		v++
	}
	if v > h.hi() || !h.takesPart() || !h.maySync(v) {
		return 0
	}
	if h.Fence < v && !h.all(v, acked) {
		return 0
	}
	return v
}

// base returns the oldest version whose replicas are sources for synchronization. That is normally the read
// version, because its replicas have all earlier acknowledged writes. After a forced removal it is the oldest
// live version, because the read version's only copies of a write may have been on the removed members.
func (h *hardState) base() uint64 {
	if h.recovering() {
		return h.lo()
	}
	return h.Read
}

// recovering reports whether reads still use a version from before a forced removal.
func (h *hardState) recovering() bool {
	read := h.record(h.Read)
	return read != nil && read.Cluster != h.newest().Cluster
}

// advance acts on the members' progress: it switches reads to a newer version, and drops the versions that no
// node reads anymore. If this node is in an older version, it reports Done only later, when its requests have
// finished; see states.finished.
func (h *hardState) advance() {
	for v := h.hi(); v > h.Read; v-- {
		if h.allSynced(v) && h.all(v, acked) {
			h.Read = v
		}
	}
	// Another member may have moved before one of that version's members was forgotten. This node
	// has to follow, because two nodes that read different versions cannot sync with each other.
	for _, p := range h.Progress {
		if p.Done <= h.hi() {
			h.Read = max(h.Read, p.Done)
		}
	}
	if h.takesPart() && !h.memberBefore(h.Read) {
		h.raise(Progress{Done: h.Read})
	}
	if h.recovering() {
		return // a replica under an older version may have the last copy of a write
	}
	for v := h.lo() + 1; v <= h.Read; v++ {
		if !h.isCancelled(v) && h.all(v, done) {
			h.drop(v)
		}
	}
}

// memberBefore reports whether this node is a member of a live version below v.
func (h *hardState) memberBefore(v uint64) bool {
	for older := h.lo(); older < v; older++ {
		if ringrules.HasMember(h.record(older), h.Storage) {
			return true
		}
	}
	return false
}

// raise advances this node's progress counters to at least p.
func (h *hardState) raise(p Progress) { h.Progress[h.Storage] = h.own().merge(p) }

// Waiting returns the names of the members that hold up a topology change. During a rebalance, these are the
// members that have not completed the current step, starting with those of the oldest version. Otherwise they
// are the members that are down, but only if no majority is up to begin a change.
func (k *Keeper) Waiting(view *membership.View) []string {
	s := k.State()
	if s == nil {
		return nil
	}
	if s.Settled() {
		nodes := k.nodes(s, view)
		if nodes.MajorityUp(s.hardState.newest()) {
			return nil
		}
		var down []string
		for _, m := range s.Ring.Members() {
			if !nodes.IsUp(m) {
				down = append(down, m.Name)
			}
		}
		return down
	}
	var out []string
	for _, m := range s.awaited() {
		out = append(out, m.Name)
	}
	return out
}
