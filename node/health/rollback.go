package health

import (
	"fmt"
	"slices"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/thunderdb/thunderdb/internal/vocab/problemkind"
	"github.com/thunderdb/thunderdb/internal/vocab/remedy"
	"github.com/thunderdb/thunderdb/ring"
)

// rollbackShownFor is how long status warns of a store that was an old copy, after its quarantine has begun.
const rollbackShownFor = 24 * time.Hour

// oldCopies warns of the stores that were recently found to be old copies.
func (v *View) oldCopies(nodes []string) []Problem {
	var quarantined, accepted []string
	for _, name := range nodes {
		st := v.Stats[name]
		r := st.Rollback
		if r == nil {
			continue
		}
		if r.FoundAgo > rollbackShownFor && st.Quarantine == "" {
			continue
		}
		if r.Accepted {
			accepted = append(accepted, name)
		} else {
			quarantined = append(quarantined, name)
		}
	}
	const lostWrites = "Later writes that no other replica had are lost. If a backup has them, restore it with --overwrite."
	return slices.Concat(
		v.oldCopyWarning(quarantined, "started", "If that was not intended, check which disk or directory is mounted."),
		v.oldCopyWarning(accepted, "continued", lostWrites+v.mixedCollectionsAdvice()),
	)
}

// mixedCollectionsAdvice returns sentences to append to advice about merging stores of different ages. It returns "" if
// every member stores all pages of a collection, or if the node knows no ring.
func (v *View) mixedCollectionsAdvice() string {
	isSpread := func(r *ring.Ring) bool { return len(r.Members()) > r.Copies() }
	if v.State == nil || !slices.ContainsFunc(v.State.Live, isSpread) {
		return ""
	}
	return " With more members than replicas, large collections can become unreadable, or mix old and new elements without an error. " +
		"Replace each one with `thunderdb restore --overwrite --key KEY --at TIME TARGET`, where TIME is before the loss."
}

func (v *View) oldCopyWarning(names []string, verb, advice string) []Problem {
	if len(names) == 0 {
		return nil
	}
	first := v.Stats[names[0]].Rollback
	copies := english.PluralWord(len(names), "an old copy of its store", "old copies of their stores")
	return []Problem{{
		Kind: problemkind.OldCopy, State: OK, Warning: "store", Node: names[0],
		What: fmt.Sprintf("%s %s on %s, found %s ago: %s had seen a later state of %s",
			list(names), verb, copies, formatDuration(max(time.Second, first.FoundAgo)), first.Witness, names[0]),
		Advice: remedy.Manual(remedy.CheckDisk, advice, names...),
	}}
}
