package bulk

import (
	"strings"

	"github.com/thunderdb/thunderdb/internal/vocab/datafile"
)

// This file decides from a cluster's marks whether a node loads its file. The marks have these keys:
//
//	ID               a file, by its checksum; done once no release may load it
//	OUTCOME:ID       added to a done file if its outcome is not datafile.Loaded
//	empty:ID         a file without records, which is never done
//	claim:NODE\nID   a node that takes part in the first load; ID is "" until it has read its file
//	unrecorded       the cluster has run a release that loaded files without marks
//
// Releases up to 0.13.0 look only for the first kind, but they store and share all of them.

const (
	claimPrefix   = "claim:"
	unrecordedKey = "unrecorded"
)

// seedMark is one record. Marks only ever become done.
type seedMark struct {
	Started int64 `json:"started"` // Unix milliseconds
	// Cutoff is the kv.Version.Time below which releases up to 0.13.0 replace entries when they continue a load. This
	// release leaves it 0.
	Cutoff uint64 `json:"cutoff,string"`
	Done   bool   `json:"done,omitempty"`
}

// join combines two marks with the same key.
func (m seedMark) join(other seedMark) seedMark {
	return seedMark{min(m.Started, other.Started), min(m.Cutoff, other.Cutoff), m.Done || other.Done}
}

type seedMarks map[string]seedMark

// unrecordedMarks returns the marks of a cluster that may have loaded any file.
func unrecordedMarks() seedMarks { return seedMarks{unrecordedKey: {Done: true}} }

// seedClaim is a node's right to load a file although the cluster has finished another.
type seedClaim struct{ node, file string }

func (c seedClaim) key() string { return claimPrefix + c.node + "\n" + c.file }

func parseClaim(key string) (c seedClaim, ok bool) {
	rest, ok := strings.CutPrefix(key, claimPrefix)
	c.node, c.file, _ = strings.Cut(rest, "\n")
	return c, ok
}

func outcomeKey(outcome datafile.Outcome, file string) string { return string(outcome) + ":" + file }

// outcome returns a file's final outcome, or datafile.Pending.
func (m seedMarks) outcome(file string) datafile.Outcome {
	if m[outcomeKey(datafile.Empty, file)].Done {
		return datafile.Empty
	}
	if !m[file].Done {
		return datafile.Pending
	}
	for _, outcome := range []datafile.Outcome{datafile.Invalid, datafile.Doubtful, datafile.Skipped} {
		if m[outcomeKey(outcome, file)].Done {
			return outcome
		}
	}
	return datafile.Loaded
}

// hasFinishedFile reports whether any release has finished loading any file.
func (m seedMarks) hasFinishedFile() bool {
	for key, mark := range m {
		isEmptyFile := strings.HasPrefix(key, outcomeKey(datafile.Empty, ""))
		if mark.Done && !isEmptyFile && !strings.HasPrefix(key, claimPrefix) {
			return true
		}
	}
	return false
}

// openClaims returns the claims that still count. A file with invalid lines leaves its claims open for a corrected one.
func (m seedMarks) openClaims() []seedClaim {
	var open []seedClaim
	for key, mark := range m {
		c, isClaim := parseClaim(key)
		if !isClaim || mark.Done {
			continue
		}
		if outcome := m.outcome(c.file); outcome == datafile.Pending || outcome == datafile.Invalid {
			open = append(open, c)
		}
	}
	return open
}

// decide returns datafile.Pending if a node is to load a file, and otherwise the file's outcome.
func (m seedMarks) decide(node, file string) datafile.Outcome {
	if outcome := m.outcome(file); outcome != datafile.Pending || !m.hasFinishedFile() {
		return outcome
	}
	for _, c := range m.openClaims() {
		if c.node == node || c.file == file {
			return datafile.Pending
		}
	}
	return datafile.Skipped
}

// conclusion returns the marks to add once a node knows the final outcome of its file.
func (m seedMarks) conclusion(node, file string, outcome datafile.Outcome, now int64) seedMarks {
	done := seedMark{Started: now, Done: true}
	added := seedMarks{}
	for key, mark := range m {
		c, isClaim := parseClaim(key)
		awaitsCorrection := c.file == file && outcome == datafile.Invalid
		if isClaim && c.node == node && !mark.Done && !awaitsCorrection {
			added[key] = done
		}
	}
	// A skipped file is marked too, or a node of an earlier release would load it.
	if m[file].Done || outcome == datafile.Skipped && m.awaitsUnreadFile() {
		return added
	}
	if outcome != datafile.Empty {
		added[file] = done
	}
	if outcome != datafile.Loaded {
		added[outcomeKey(outcome, file)] = done
	}
	return added
}

// awaitsUnreadFile reports whether a node may yet load a file whose content is unknown.
func (m seedMarks) awaitsUnreadFile() bool {
	for _, c := range m.openClaims() {
		if c.file == "" {
			return true
		}
	}
	return false
}

// claimants returns the nodes that have a claim, open or not.
func (m seedMarks) claimants() map[string]bool {
	nodes := map[string]bool{}
	for key := range m {
		if c, isClaim := parseClaim(key); isClaim {
			nodes[c.node] = true
		}
	}
	return nodes
}

// resolution returns the marks that replace a node's open claim for an unread file, once it knows better.
func (m seedMarks) resolution(node string, offer *datafile.Offer) seedMarks {
	key := seedClaim{node: node}.key()
	mark, exists := m[key]
	isUnread := offer != nil && offer.ID == ""
	if !exists || mark.Done || isUnread {
		return nil
	}
	added := seedMarks{key: {Started: mark.Started, Done: true}}
	if offer != nil {
		added[seedClaim{node, offer.ID}.key()] = mark
	}
	return added
}

// unfinished returns when the latest load that may still continue started, or 0.
func (m seedMarks) unfinished() (started int64) {
	if !m.hasFinishedFile() {
		for key, mark := range m {
			if !mark.Done && m.outcome(key) != datafile.Empty {
				started = max(started, mark.Started)
			}
		}
	}
	for _, c := range m.openClaims() {
		started = max(started, m[c.key()].Started)
	}
	return started
}
