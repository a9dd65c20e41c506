package ring

import "slices"

// keepGroups converts a Scattered table into the Grouped table for a record with ungrouped members. Each
// partition keeps its owner and its replicas on ungrouped members. The remaining replicas come from the Grouped
// table computed without those members, as far as the zones allow. A joining ungrouped member therefore only
// takes replicas over from the others.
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
