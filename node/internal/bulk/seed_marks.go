package bulk

import (
	"maps"
	"slices"
	"strings"

	"github.com/thunderdb/thunderdb/internal/vocab/datafile"
)

// This file decides from a cluster's marks whether a node loads its file. The marks have these keys:
//
//	ID               a file, by its checksum; done once it must not be loaded again
//	OUTCOME:ID       added by earlier releases to a done file that they skipped, or loaded in part
//	empty:ID         a file without records, which is never done
//	claim:NODE\nID   a node that takes part in the first load; ID is "" until it has read its file
//	unrecorded       the cluster has run a release that loaded files without marks, or has restored a backup
//	replaced         a restore has found none of the files' keys left

const (
	claimPrefix   = "claim:"
	unrecordedKey = "unrecorded"
	replacedKey   = "replaced"
)

// seedMark is one record. Marks only ever become done.
type seedMark struct {
	Started int64 `json:"started"` // Unix milliseconds
	Done    bool  `json:"done,omitempty"`
}

// join combines two marks with the same key.
func (m seedMark) join(other seedMark) seedMark {
	return seedMark{min(m.Started, other.Started), m.Done || other.Done}
}

type seedMarks map[string]seedMark

// joined returns new marks that combine both sets.
func (m seedMarks) joined(other seedMarks) seedMarks {
	all := seedMarks{}
	maps.Copy(all, m)
	for key, mark := range other {
		if own, ok := all[key]; ok {
			mark = own.join(mark)
		}
		all[key] = mark
	}
	return all
}

// unrecordedMarks returns the marks of a cluster that may have loaded any file.
func unrecordedMarks() seedMarks { return seedMarks{unrecordedKey: {Done: true}} }

func (m seedMarks) mayHaveLoadedAnyFile() bool { return m[unrecordedKey].Done }

// seedClaim is a node's right to load a file although the cluster has finished another.
type seedClaim struct{ node, file string }

func (c seedClaim) key() string { return claimPrefix + c.node + "\n" + c.file }

func parseClaim(key string) (c seedClaim, ok bool) {
	rest, ok := strings.CutPrefix(key, claimPrefix)
	c.node, c.file, _ = strings.Cut(rest, "\n")
	return c, ok
}

func outcomeKey(outcome datafile.Outcome, file string) string { return string(outcome) + ":" + file }

// isFileKey reports whether a key is the ID of a file.
func isFileKey(key string) bool {
	kind, _, _ := strings.Cut(key, ":")
	isOutcome := slices.Contains([]datafile.Outcome{datafile.Empty, datafile.Skipped, datafile.Invalid, datafile.Doubtful}, datafile.Outcome(kind))
	return !isOutcome && !strings.HasPrefix(key, claimPrefix) && key != unrecordedKey && key != replacedKey
}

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

// hasData reports whether the cluster is known to have stored records of any file, and may still have them.
func (m seedMarks) hasData() bool {
	if m[replacedKey].Done {
		return false
	}
	for key := range m {
		if outcome := m.outcome(key); isFileKey(key) && outcome != datafile.Empty && outcome != datafile.Skipped {
			return true
		}
	}
	return false
}

// restoration returns the marks to add when a backup is restored.
func (m seedMarks) restoration(replacesAll bool) seedMarks {
	added := seedMarks{}
	if !m.hasFinishedFile() {
		added = unrecordedMarks()
	}
	if replacesAll && m.hasData() {
		added[replacedKey] = seedMark{Done: true}
	}
	return added
}

// partialSince returns when the latest load began that has stored only a part of its file, or 0.
func (m seedMarks) partialSince() (started int64) {
	for key, mark := range m {
		isClaimed := func(c seedClaim) bool { return c.file == key }
		isBegun := isFileKey(key) && m.outcome(key) == datafile.Pending
		if isBegun && (!m.hasFinishedFile() || slices.ContainsFunc(m.openClaims(), isClaimed)) {
			started = max(started, mark.Started)
		}
	}
	return started
}

// mayLoad reports whether decide returns datafile.Pending for a node with some file.
func (m seedMarks) mayLoad(node string) bool {
	mayBeOwn := func(c seedClaim) bool { return c.node == node || c.file != "" }
	return !m.hasFinishedFile() || slices.ContainsFunc(m.openClaims(), mayBeOwn)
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
	if m.outcome(file) != datafile.Pending {
		return added
	}
	if outcome == datafile.Loaded {
		added[file] = done
	}
	if outcome == datafile.Empty {
		added[outcomeKey(outcome, file)] = done
	}
	return added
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
