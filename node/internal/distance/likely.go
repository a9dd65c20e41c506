package distance

import "cmp"

// LikelyNearer reports whether peer a is clearly nearer than peer b, if unknown distances are average ones. It is for
// requests that do not measure their link, which [Table.Nearer] would keep sending to the same unmeasured peers.
func (t *Table) LikelyNearer(a, b string) bool {
	return t.uneven.Load() && isClearlyNearer(cmp.Or(t.of(a), t.median()), cmp.Or(t.of(b), t.median()))
}
