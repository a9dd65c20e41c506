package topology

import (
	"iter"
	"slices"

	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node/internal/ringrules"
	"github.com/thunderdb/thunderdb/ring"
)

// Progress is how far a member is with changes of the ring: three versions. They only
// rise, so messages about them may arrive late, twice and in any order.
type Progress struct {
	// Ack: it knows this version, and no request runs that it admitted under an older one.
	Ack uint64 `json:"ack"`
	// Sync: it holds what this version assigns to it.
	Sync uint64 `json:"sync"`
	// Done: it knows that all have synced this version, and reads from it.
	Done uint64 `json:"done"`
}

func acked(p Progress) uint64  { return p.Ack }
func synced(p Progress) uint64 { return p.Sync }
func done(p Progress) uint64   { return p.Done }

// merge returns the greater of each version.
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

// behind returns the members of all live versions up to v that have not taken a step for v
// yet. Nobody waits for those that are forgotten.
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

// all reports whether no member is behind.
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

// awaited returns the members that are behind with the next step for the newest version.
func (h *hardState) awaited() []ring.Member {
	first := acked
	if h.Fence >= h.hi() { // comparing has begun, maybe before all have acknowledged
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
	v := max(h.own().Sync, h.Read) + 1 // of what all have synced already, nothing is this node's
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

// base returns the oldest version whose replicas are compared with: the one that reads
// use, for its replicas have all that was acknowledged before it. Where members were
// given up by force since, it is the oldest live one, for they may have had that alone.
func (h *hardState) base() uint64 {
	if h.recovering() {
		return h.lo()
	}
	return h.Read
}

// recovering reports whether members were given up by force since the version that reads use.
func (h *hardState) recovering() bool {
	read := h.record(h.Read)
	return read != nil && read.Cluster != h.newest().Cluster
}

// advance draws all conclusions from what is known: it moves reads to a newer version, and drops
// versions that nobody reads any more. A member of an older version says later that it is done,
// when its requests have ended; see states.finished.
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

// raise raises this node's own progress.
func (h *hardState) raise(p Progress) { h.Progress[h.Storage] = h.own().merge(p) }

// Waiting returns the names of the members that a change of the ring waits for: those
// that are behind with the step that is to be done next, oldest version first. Where no
// change is under way, it is the members that are down, if so many are that none can begin.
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
