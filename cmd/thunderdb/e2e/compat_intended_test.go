package e2e

import "strings"

// intendedDifference is a deliberate change in the result of one row. Where the last release prints was, this build must
// print now. The rest of the result must stay the same. Give the reason in a comment. A new release starts with an empty list.
type intendedDifference struct {
	row      string
	was, now string
}

var intendedDifferences = []intendedDifference{}

// intendedResult returns the transcript that this build must have, given that of the release.
func (r *compatRow) intendedResult(transcript string) string {
	for _, d := range intendedDifferences {
		if d.row == r.name {
			transcript = strings.ReplaceAll(transcript, d.was, d.now)
		}
	}
	return transcript
}
