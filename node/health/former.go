package health

import (
	"slices"

	"github.com/thunderdb/thunderdb/internal/base/invariant"
	"github.com/thunderdb/thunderdb/internal/vocab/remedy"
	"github.com/thunderdb/thunderdb/ring"
)

// A node learns of a topology change after the node that has made it, and much later if its disk is slow or full.
// The commands in its advice run against the newest ring, so the advice must not rely on its own ring alone.

// isFormer reports whether any node knows that a member has left or was removed. Neither can be undone.
func (v *View) isFormer(m *ring.Member) bool {
	for _, st := range v.Stats {
		if st.Former != nil && slices.Contains(*st.Former, m.Storage) {
			return true
		}
	}
	return false
}

// checkCommands asserts that the command of each remedy is valid for the nodes that it names.
func (v *View) checkCommands(problems []Problem) {
	for _, p := range problems {
		for _, r := range p.Advice.Remedies() {
			if !v.isValid(r) {
				invariant.Violated("a remedy names only nodes for which its command is valid", "%q in %+v", r.Command(), p)
			}
		}
	}
}

func (v *View) isValid(r remedy.Remedy) bool {
	needsMemberDown := r.Action == remedy.ForgetMember || r.Action == remedy.ForgetByForce
	if !needsMemberDown && r.Action != remedy.ReplaceMember {
		return true
	}
	return slices.ContainsFunc(holders(v.State), func(m ring.Member) bool {
		isMember := m.Name == r.Nodes()[0] && !v.State.Forgotten(m.Storage) && !v.isFormer(&m)
		return isMember && (!needsMemberDown || isDown(v.Pool, m.Name))
	})
}
