package coldsort

import (
	"cmp"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

func TestOrderIsThatOfPackageSlices(t *testing.T) {
	t.Parallel()
	byTens := func(a, b int) int { return cmp.Compare(a/10, b/10) } // Different numbers can tie.
	rapid.Check(t, func(t *rapid.T) {
		length := rapid.IntRange(0, 300).Draw(t, "length")
		input := rapid.SliceOfN(rapid.IntRange(0, 200), length, length).Draw(t, "input")
		check := func(name string, got, want []int) {
			if !slices.Equal(got, want) {
				t.Fatalf("%s: got %v, want %v", name, got, want)
			}
		}

		sorted := slices.Clone(input)
		Sort(sorted, byTens)
		check("Sort", sorted, slices.SortedFunc(slices.Values(input), byTens))
		check("Sorted", Sorted(slices.Values(input), byTens), sorted)

		stable := slices.Clone(input)
		Stable(stable, byTens)
		check("Stable", stable, slices.SortedStableFunc(slices.Values(input), byTens))
	})
}
