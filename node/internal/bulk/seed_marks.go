package bulk

import (
	"maps"
	"slices"
	"strings"
)

// This file interprets a cluster's marks. They have these keys, of which the first three make up the plan:
//
//	loading          the cluster has a plan; done once the cluster is open
//	turn:NODE\nID    a node is to load the file that it had when the plan was made; done once it has loaded any content
//	begun:NODE\nID   a node may have stored records of this content
//	ID               a file, by its checksum; done once it is loaded
//	unrecorded       the cluster has run a release that loaded files without marks, or has restored a backup
//	replaced         a restore has found none of the files' keys left
//
// Releases up to 0.15.0 served clients during a load, and made no plan. Their clusters are therefore open. They wrote:
//
//	ID               not done, after an interrupted load
//	empty:ID         a file without records
//	skipped:ID       a done file of which nothing was loaded
//	invalid:ID       a done file of which only the valid lines were loaded
//	doubtful:ID      a done file of which some keys were left out
//	claim:NODE\nID   a node that was going to load a file

const (
	loadingKey    = "loading"
	turnPrefix    = "turn:"
	begunPrefix   = "begun:"
	unrecordedKey = "unrecorded"
	replacedKey   = "replaced"

	emptyPrefix    = "empty:"
	skippedPrefix  = "skipped:"
	invalidPrefix  = "invalid:"
	doubtfulPrefix = "doubtful:"
	claimPrefix    = "claim:"
)

// seedMark is one record. Marks only ever become done.
type seedMark struct {
	// Started is in Unix milliseconds. Only releases up to 0.15.0 set it, and they need it after a rollback.
	Started int64 `json:"started,omitempty"`
	Done    bool  `json:"done,omitempty"`
}

type seedMarks map[string]seedMark

// joined returns new marks that combine both sets.
func (m seedMarks) joined(other seedMarks) seedMarks {
	all := seedMarks{}
	maps.Copy(all, m)
	for key, mark := range other {
		if own, ok := all[key]; ok {
			mark = seedMark{Started: min(own.Started, mark.Started), Done: own.Done || mark.Done}
		}
		all[key] = mark
	}
	return all
}

// unrecordedMarks returns the marks of a cluster that may have loaded any file.
func unrecordedMarks() seedMarks { return seedMarks{unrecordedKey: {Done: true}} }

// nodeFile is the subject of a mark that names a node.
type nodeFile struct{ node, file string }

func (f nodeFile) key(prefix string) string { return prefix + f.node + "\n" + f.file }

// subjects returns the subjects of the marks with a prefix, in the order of their keys.
func (m seedMarks) subjects(prefix string) []nodeFile {
	var found []nodeFile
	for _, key := range slices.Sorted(maps.Keys(m)) {
		if rest, ok := strings.CutPrefix(key, prefix); ok {
			node, file, _ := strings.Cut(rest, "\n")
			found = append(found, nodeFile{node, file})
		}
	}
	return found
}

func hasAnyPrefix(key string, prefixes ...string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(key, prefix) })
}

func isPlanKey(key string) bool {
	return key == loadingKey || hasAnyPrefix(key, turnPrefix, begunPrefix)
}

// isFileKey reports whether a key is the ID of a file.
func isFileKey(key string) bool {
	isAboutFile := hasAnyPrefix(key, emptyPrefix, skippedPrefix, invalidPrefix, doubtfulPrefix, claimPrefix)
	return !isAboutFile && !isPlanKey(key) && key != unrecordedKey && key != replacedKey
}

// newPlan returns the marks of a plan with these turns, which are none without any.
func newPlan(turns []nodeFile) seedMarks {
	plan := seedMarks{}
	for _, turn := range turns {
		plan[loadingKey] = seedMark{}
		plan[turn.key(turnPrefix)] = seedMark{}
	}
	return plan
}

// withPlan returns new marks in which a plan replaces that of m.
func (m seedMarks) withPlan(plan seedMarks) seedMarks {
	rest := maps.Clone(m)
	maps.DeleteFunc(rest, func(key string, _ seedMark) bool { return isPlanKey(key) })
	return rest.joined(plan)
}

// isClosed reports whether the cluster has a plan, and has not been opened.
func (m seedMarks) isClosed() bool {
	mark, hasPlan := m[loadingKey]
	return hasPlan && !mark.Done
}

// turnsLeft returns the turns that have not ended, the next one first.
func (m seedMarks) turnsLeft() []nodeFile {
	if !m.isClosed() {
		return nil
	}
	return slices.DeleteFunc(m.subjects(turnPrefix), func(turn nodeFile) bool { return m[turn.key(turnPrefix)].Done })
}

// turnOf returns a node's turn, unless that has ended.
func (m seedMarks) turnOf(node string) (turn nodeFile, ok bool) {
	for _, turn := range m.turnsLeft() {
		if turn.node == node {
			return turn, true
		}
	}
	return nodeFile{}, false
}

func (m seedMarks) isNext(turn nodeFile) bool { return slices.Index(m.turnsLeft(), turn) == 0 }

// hasLoaded reports whether all records of a file were stored.
func (m seedMarks) hasLoaded(file string) bool {
	isPartial := m[skippedPrefix+file].Done || m[invalidPrefix+file].Done || m[doubtfulPrefix+file].Done
	return m[file].Done && !isPartial
}

// mayKnow reports whether a file is, or may have been, part of the cluster's initial data.
func (m seedMarks) mayKnow(file string) bool {
	for key := range m {
		if key == file || key == unrecordedKey || strings.HasSuffix(key, "\n"+file) {
			return true
		}
	}
	return false
}

// hasFiles reports whether the cluster may still have records of a load that has ended.
func (m seedMarks) hasFiles() bool {
	if m[replacedKey].Done {
		return false
	}
	for key := range m {
		if isFileKey(key) && !m[emptyPrefix+key].Done && !m[skippedPrefix+key].Done {
			return true
		}
	}
	return false
}

// restoration returns the marks to add when a backup is restored.
func (m seedMarks) restoration(replacesAll bool) seedMarks {
	switch {
	case !m.hasFiles() && !m[replacedKey].Done && !m[unrecordedKey].Done:
		return unrecordedMarks()
	case m.hasFiles() && replacesAll:
		return seedMarks{replacedKey: {Done: true}}
	}
	return nil
}
