package remedy

import (
	"slices"
	"strings"
)

// DistinctNames joins names with commas, sorted and without duplicates.
func DistinctNames(names []string) string {
	return strings.Join(slices.Compact(slices.Sorted(slices.Values(names))), ", ")
}
