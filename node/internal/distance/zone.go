package distance

import "github.com/thunderdb/thunderdb/ring"

// Zone is a node's own zone, or "" if it has none. Clouds charge for traffic between zones, so a read stays in its
// zone unless another replica is clearly nearer.
type Zone string

// Has reports whether a member is in the zone. The empty zone has no members.
func (z Zone) Has(m *ring.Member) bool { return z != "" && m.Zone == string(z) }

// Prefers reports whether a read should ask a rather than b, if both are healthy. nearer is [Table.Nearer] or
// [Table.LikelyNearer]. tie is the result if neither distance nor zone decides.
func (z Zone) Prefers(a, b *ring.Member, nearer func(a, b string) bool, tie bool) bool {
	switch {
	case nearer(a.Name, b.Name):
		return true
	case nearer(b.Name, a.Name):
		return false
	case z.Has(a) != z.Has(b):
		return z.Has(a)
	}
	return tie
}
