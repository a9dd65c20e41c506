// Package coldsort sorts like package slices, with less machine code. Use it where the time of the sort does not matter,
// as for a status report or a list of members.
//
// [slices.SortFunc] adds about 20 KB to the binary for each type of element. These functions share the code of package
// sort, which has the same algorithms, but allocates and makes more indirect calls.
package coldsort

import (
	"iter"
	"slices"
	"sort"
)

// Sort is like [slices.SortFunc].
func Sort[E any](s []E, compare func(a, b E) int) {
	sort.Slice(s, func(i, j int) bool { return compare(s[i], s[j]) < 0 })
}

// Stable is like [slices.SortStableFunc].
func Stable[E any](s []E, compare func(a, b E) int) {
	sort.SliceStable(s, func(i, j int) bool { return compare(s[i], s[j]) < 0 })
}

// Sorted is like [slices.SortedFunc].
func Sorted[E any](seq iter.Seq[E], compare func(a, b E) int) []E {
	s := slices.Collect(seq)
	Sort(s, compare)
	return s
}
