package ring

import "fmt"

// Layout is the rule that chooses a partition's followers, which are its replicas other than the
// owner. All layouts choose the same owners, and follow the same rule for zones.
type Layout string

const (
	// Scattered chooses followers for each partition separately, so an owner replicates to most other members.
	// It is the zero value, and thus applies to records that specify no layout.
	Scattered Layout = ""
	// Grouped gives the partitions of one owner the same followers, as far as zones and balance allow.
	Grouped Layout = "grouped"
)

// ParseLayout returns the layout with the given name, which must be "grouped" or "scattered".
func ParseLayout(name string) (Layout, error) {
	for _, l := range []Layout{Scattered, Grouped} {
		if l.String() == name {
			return l, nil
		}
	}
	return "", fmt.Errorf("unknown layout %q: want %s or %s", name, Grouped, Scattered)
}

// String returns the layout's name.
func (l Layout) String() string {
	if l == Scattered {
		return "scattered"
	}
	return string(l)
}
