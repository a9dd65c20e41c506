//go:build long

package e2e

import "testing"

// TestSameAsReleasesAtLength compares the whole table with the last two releases. With -v, it lists the rows that
// were skipped, were repeated or have become slower.
func TestSameAsReleasesAtLength(t *testing.T) {
	t.Parallel()
	for _, column := range compatColumns() {
		t.Run(column.name, func(t *testing.T) {
			t.Parallel()
			compareWithReleases(t, column, column.rows())
		})
	}
}
