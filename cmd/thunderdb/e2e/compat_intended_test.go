package e2e

import "strings"

// intendedDifference is a deliberate change in the result of one row. Where the last release prints was, this build must
// print now. The rest of the result must stay the same. A new release starts with an empty list.
type intendedDifference struct {
	row      string
	was, now string
	reason   string
}

var intendedDifferences = []intendedDifference{
	{"CLI empty bound", "exit 0\nEXISTS: :0", "exit 2\nEXISTS: :1", "an unset variable deleted all later keys"},
	{"CLI empty input", "exit 0\nSTRLEN: :0", "exit 2\nSTRLEN: :1", "an unset variable erased the value"},
	{"CLI repeated prefix", "exit 0", "exit 2", "the first prefix was ignored"},
	{"HTTP deletion with an empty selector", "http: 200", "http: 400", "an unset variable widened the deletion"},
	{"HTTP deletion with a body", "http: 200", "http: 400", "a dry_run or a bound in the body was ignored"},
	{"HTTP batch with a value on a delete", "http: 200", "http: 400", "the key was deleted whatever its value"},
	{"HTTP write with an empty db", "http: 200", "http: 400", "an unset variable selected database 0"},
	{"HTTP repeated prefix", "http: 200", "http: 400", "the second prefix was ignored"},
	{"HTTP read with a ttl", "http: 200", "http: 400", "the TTL was not renewed"},
	{"HTTP snapshot of a binary value", "http: 200", `http: 200 {"b64":"gA=="}`, "the value was omitted"},
}

// intendedResult returns the transcript that this build must have, given that of the release.
func (r *compatRow) intendedResult(transcript string) string {
	for _, d := range intendedDifferences {
		if d.row == r.name {
			transcript = strings.ReplaceAll(transcript, d.was, d.now)
		}
	}
	return transcript
}
