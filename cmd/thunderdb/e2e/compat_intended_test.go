package e2e

import (
	"slices"
	"strings"
)

// intendedDifference is a deliberate change in the result of one row. Where the releases print was, this build must
// print now. The rest of the result must stay the same.
type intendedDifference struct {
	row      string
	releases []string
	was, now string
	reason   string
}

var intendedDifferences = []intendedDifference{
	{
		row: "CLI status table", releases: []string{"cd2f5df3"}, was: "STATUS VERSION", now: "STATUS STORE VERSION",
		reason: "status shows each member's store, so that a memory node among disk nodes is noticed",
	},
	{
		row: "BCAST NOLOOP with DEL", releases: []string{"cd2f5df3"}, was: "$a $b $end", now: "$end",
		reason: "0.6.0 wrongly sent a client the invalidations of its own DEL",
	},
}

// intendedResult returns the transcript that this build must have, given that of a release.
func (r *compatRow) intendedResult(of *release, transcript string) string {
	for _, d := range intendedDifferences {
		if d.row == r.name && slices.Contains(d.releases, of.commit) {
			transcript = strings.Replace(transcript, d.was, d.now, 1)
		}
	}
	return transcript
}
