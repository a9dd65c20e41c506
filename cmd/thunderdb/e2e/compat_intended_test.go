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
	longKeyAdvice("mixed pipeline with errors"),
	longKeyAdvice("MSET beside a bad one"),
	longKeyAdvice("MGET and DEL of invalid keys"),
	nowRefused("HTTP PATCH with junk", "a part of the body was ignored"),
	nowRefused("HTTP batch with two keys in one operation", "the first key was ignored"),
	nowRefused("HTTP export with filters", "the filters were ignored"),
	{
		row: "CLI bound that resembles a flag", releases: []string{"3db7558f", "ebadad34"}, was: "exit 0", now: "exit 2",
		reason: "after an empty variable, a misspelled --dry-run became the bound, and all keys were deleted",
	},
	changedAfter013("CLI empty bound", "exit 0\nEXISTS: :0", "exit 2\nEXISTS: :1", "an unset variable deleted all later keys"),
	changedAfter013("CLI empty input", "exit 0\nSTRLEN: :0", "exit 2\nSTRLEN: :1", "an unset variable erased the value"),
	changedAfter013("CLI repeated prefix", "exit 0", "exit 2", "the first prefix was ignored"),
	changedAfter013("HTTP deletion with an empty selector", "http: 200", "http: 400", "an unset variable widened the deletion"),
	changedAfter013("HTTP deletion with a body", "http: 200", "http: 400", "a dry_run or a bound in the body was ignored"),
	changedAfter013("HTTP batch with a value on a delete", "http: 200", "http: 400", "the key was deleted whatever its value"),
	changedAfter013("HTTP write with an empty db", "http: 200", "http: 400", "an unset variable selected database 0"),
	changedAfter013("HTTP repeated prefix", "http: 200", "http: 400", "the second prefix was ignored"),
	changedAfter013("HTTP read with a ttl", "http: 200", "http: 400", "the TTL was not renewed"),
	changedAfter013("HTTP snapshot of a binary value", "http: 200", `http: 200 {"b64":"gA=="}`, "the value was omitted"),
}

// changedAfter013 returns a difference from releases 0.12.0 and 0.13.0.
func changedAfter013(row, was, now, reason string) intendedDifference {
	return intendedDifference{row: row, releases: []string{"ea7a29c2", "03c38143"}, was: was, now: now, reason: reason}
}

func nowRefused(row, reason string) intendedDifference {
	return intendedDifference{row: row, releases: []string{"3db7558f", "ebadad34"}, was: "http: 200", now: "http: 400", reason: reason}
}

func longKeyAdvice(row string) intendedDifference {
	const was = "the key is longer than 1024 bytes"
	return intendedDifference{
		row: row, releases: []string{"43812518", "3db7558f"}, was: was, now: was + "; use a hash of it as the key, such as its SHA-256",
		reason: "the error says what to do, for query caches whose key is the SQL text",
	}
}

// intendedResult returns the transcript that this build must have, given that of a release.
func (r *compatRow) intendedResult(of *release, transcript string) string {
	for _, d := range intendedDifferences {
		if d.row == r.name && slices.Contains(d.releases, of.commit) {
			transcript = strings.ReplaceAll(transcript, d.was, d.now)
		}
	}
	return transcript
}
