package remedy

import (
	"fmt"
	"slices"

	"github.com/dustin/go-humanize/english"
)

// The code in wording*.go formats the parts of status messages that several packages write.

// ListNames joins names as in a sentence. Of more than five, it gives the first four and the number of the others.
func ListNames(names []string) string {
	if len(names) > 5 {
		names = append(slices.Clone(names[:4]), fmt.Sprintf("%d others", len(names)-4))
	}
	return english.WordSeries(names, "and")
}
