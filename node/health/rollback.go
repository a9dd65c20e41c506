package health

import (
	"fmt"
	"slices"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/thunderdb/thunderdb/internal/vocab/problemkind"
	"github.com/thunderdb/thunderdb/internal/vocab/remedy"
)

// rollbackShownFor is how long status warns of a store that was an old copy, after its quarantine has begun.
const rollbackShownFor = 24 * time.Hour

// oldCopies warns of the stores that were recently found to be old copies.
func (v *View) oldCopies(nodes []string) []Problem {
	var quarantined, accepted []string
	for _, name := range nodes {
		st := v.Stats[name]
		switch r := st.Rollback; {
		case r == nil, r.FoundAgo > rollbackShownFor && st.Quarantine == "":
		case r.Accepted:
			accepted = append(accepted, name)
		default:
			quarantined = append(quarantined, name)
		}
	}
	return slices.Concat(
		v.oldCopyWarning(quarantined, "started", "If that was not intended, check which disk or directory is mounted."),
		v.oldCopyWarning(accepted, "continued", "Later writes that no other replica had are lost. If that was not intended, restore a backup."),
	)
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
			list(names), verb, copies, inWords(max(time.Second, first.FoundAgo)), first.Witness, names[0]),
		Advice: remedy.Manual(remedy.CheckDisk, advice, names...),
	}}
}
