package health

import (
	"github.com/thunderdb/thunderdb/internal/vocab/remedy"
	"github.com/thunderdb/thunderdb/ring"
)

// missingPath returns the directory or file that a member's running store has lost, or "".
func (v *View) missingPath(m *ring.Member) string {
	if d := v.Stats[m.Name].Damage; d != nil {
		return d.Missing
	}
	return ""
}

// restoreFiles is the advice for such a member. Its process still has the files open, and stopping it frees them.
func (v *View) restoreFiles(m *ring.Member) remedy.Advice {
	undo := remedy.Manual(remedy.CheckDisk, "If it was moved or mounted over, undo that, and writes resume.", m.Name)
	healthy := func(other *ring.Member) bool { return v.lapseOf(other) == present && len(v.closed(other)) == 0 }
	if v.State.Intact(healthy) {
		return remedy.Advise("%v Otherwise %v; the other members rebuild it.", undo, remedy.Empty(m.Name, "--data-dir DIR --join ADDRESS"))
	}
	return remedy.Advise("Do not stop %v: it still serves reads, and may have the only copy. %v "+
		"Otherwise save the data with `thunderdb export`, and import it into a new cluster.", m.Name, undo)
}
