//go:build long

package e2e

import "testing"

// TestSameAsReleaseAtLength compares the whole table with the last release. With -v, it lists the rows that
// were skipped, were repeated or have become slower.
func TestSameAsReleaseAtLength(t *testing.T) {
	t.Parallel()
	for _, column := range compatColumns() {
		t.Run(column.name, func(t *testing.T) {
			t.Parallel()
			compareWithRelease(t, column, column.rows())
		})
	}
}
