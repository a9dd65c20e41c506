package health

import (
	"github.com/thunderdb/thunderdb/internal/store/unreadable"
	"github.com/thunderdb/thunderdb/internal/vocab/problemkind"
	"github.com/thunderdb/thunderdb/internal/vocab/remedy"
)

// unreadableKeys reports the damaged values that any node has met.
func (v *View) unreadableKeys() []Problem {
	var all unreadable.Report
	for _, st := range v.Stats {
		if st.Unreadable != nil {
			all.Keys = append(all.Keys, st.Unreadable.Keys...)
		}
	}
	if len(all.Keys) == 0 {
		return nil
	}
	return []Problem{{
		Kind: problemkind.UnreadableKeys, State: Degraded,
		What:   all.String(),
		Advice: remedy.Manual(remedy.DeleteKeys, unreadable.Advice),
	}}
}
