package ring

import "slices"

// keepGroups turns a Scattered table into the Grouped table of a record with ungrouped members.
// Each partition keeps its owner and its ungrouped replicas. Its other replicas are those that it
// would have without these members, as far as they fit. So an ungrouped member only takes replicas
// from the others when it joins.
func (f *filler) keepGroups(rec Record) {
	ungrouped := func(m Member) bool { return slices.Contains(rec.Ungrouped, m.Name) }
	base := Record{Partitions: rec.Partitions, Layout: Grouped}
	base.Members = slices.DeleteFunc(slices.Clone(rec.Members), ungrouped)
	if len(base.Members) == 0 {
		return
	}
	copies := min(f.replicas, len(base.Members))
	groups := fillTable(base, copies)
	for p := range rec.Partitions {
		scattered := f.table[p*f.replicas:][:f.replicas]
		var preferred []int
		for _, m := range scattered {
			if ungrouped(rec.Members[f.original[m]]) {
				preferred = append(preferred, m)
			}
		}
		for _, m := range groups[p*copies:][:copies] {
			preferred = append(preferred, f.circle.index[base.Members[m].Name])
		}
		preferred = append(preferred, scattered...)
		held := scattered[:1] // Appending to it rewrites the table.
		for _, m := range preferred {
			if len(held) < f.replicas && f.admits(held, m) {
				held = append(held, m)
			}
		}
	}
}
