package health

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/ring"
)

// ShortOfSpace returns the members that probably cannot take over their share of the replicas if
// one member of r is removed. Stores that evict keys always can.
func ShortOfSpace(r *ring.Ring, pool *membership.View, stats map[string]Stats) (names []string) {
	remaining := int64(len(r.Members()) - 1)
	if remaining < int64(r.Copies()) || r.Record().Cache {
		return nil // no replicas would move
	}
	grouped := r.Record().Layout == ring.Grouped && r.Copies() > 1
	for at, m := range r.Members() {
		st := stats[m.Name]
		growth := st.StoreBytes / remaining
		if held := r.Held(at); grouped && held > 0 {
			// A few members take over most replicas, and any member can be one of them.
			gained := min(mostGained(r, held), r.Partitions()-held)
			growth = max(growth, st.StoreBytes/int64(held)*int64(gained))
		}
		if st.Lacks != "" || lacksSpace(pool, m.Name, &st, growth) {
			names = append(names, m.Name)
		}
	}
	return names
}

// mostGained estimates how many partitions a member of a grouped ring receives at most when another one is
// removed. docs/design/topology.md has the measured growth.
func mostGained(r *ring.Ring, held int) int {
	hasZones := slices.ContainsFunc(r.Members(), func(m ring.Member) bool { return m.Zone != r.Members()[0].Zone })
	if hasZones {
		return held
	}
	return held / 2
}

// Overfilled returns the members that probably lack the space for a change from one ring to
// another. A member receives all of its new replicas before it deletes any old ones.
func Overfilled(from, to *ring.Ring, pool *membership.View, stats map[string]Stats) (names []string) {
	if from.Record().Cache {
		return nil
	}
	gained := make([]int64, len(from.Members()))
	for p := range to.Partitions() {
		for _, m := range to.Replicas(p) {
			if at := from.IndexOf(to.Members()[m].Storage); at >= 0 && !from.Holds(p, at) {
				gained[at]++
			}
		}
	}
	for at, m := range from.Members() {
		st := stats[m.Name]
		growth := st.StoreBytes / int64(max(1, from.Held(at))) * gained[at]
		growth += growth / 4 // Partitions differ in size, and clients keep writing.
		refusesWrites := st.Lacks != "" && !st.CatchingUp
		if gained[at] > 0 && (refusesWrites || lacksSpace(pool, m.Name, &st, growth)) {
			names = append(names, m.Name)
		}
	}
	return names
}

// lacksSpace reports whether a store is known to have fewer bytes free, and cannot evict keys.
func lacksSpace(pool *membership.View, name string, st *Stats, bytes int64) bool {
	seen, _ := pool.Find(name)
	return seen.Eviction == 0 && st.StoreSize > 0 && st.StoreFree < bytes
}

// Unwritable returns the nodes that have no space even for their own state, sorted.
func Unwritable(stats map[string]Stats) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(stats)), func(name string) bool { return !stats[name].Unwritable })
}

// SpaceFirst adds a node that cannot save its state to the advice for the worst problem. No
// removal, replacement or recovery can complete before that node has space.
func SpaceFirst(problems []Problem, stats map[string]Stats) []Problem {
	full := Unwritable(stats)
	if len(full) == 0 || len(problems) == 0 || problems[0].Warning != "" {
		return problems
	}
	if problems[0].asksForSpace || slices.Contains(full, problems[0].Node) && problems[0].Do != "" {
		return problems
	}
	safe, lossy := problems[0].Do, ""
	if at := strings.Index(safe, lastResort); at >= 0 {
		lossy = safe[at:]
		safe = strings.TrimSpace(safe[:at])
	}
	problems[0].Do = strings.TrimSpace(fmt.Sprintf("%s Give the store of %s more space first: it cannot save a topology change. %s", safe, full[0], lossy))
	problems[0].Transient = false
	return problems
}
