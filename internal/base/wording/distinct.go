package wording

import (
	"slices"
	"strings"
)

// Distinct joins names with commas, sorted and without duplicates.
func Distinct(names []string) string {
	return strings.Join(slices.Compact(slices.Sorted(slices.Values(names))), ", ")
}
