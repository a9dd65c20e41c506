package health

import (
	"fmt"
	"slices"

	"github.com/dustin/go-humanize/english"

	"github.com/thunderdb/thunderdb/internal/vocab/netdiag"
	"github.com/thunderdb/thunderdb/internal/vocab/problemkind"
	"github.com/thunderdb/thunderdb/internal/vocab/remedy"
)

// This file reports members that seem down because they run with another token or an incompatible version.
// They still have their data, so no advice may start, replace or remove them.

const (
	tokenFirst   = "Correct the cluster token first."
	versionFirst = "Correct the incompatible version first."
)

// mismatched returns the members that count as down, and at whose addresses some node has had the outcome.
func (v *View) mismatched(outcome netdiag.Outcome) []string {
	var names []string
	for _, st := range v.Stats {
		if st.Network == nil {
			continue
		}
		for _, m := range st.Network.Mismatches {
			if m.Outcome == outcome && isDown(v.Pool, m.Node) && v.countsOn(m.Node) {
				names = append(names, m.Node)
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// isRefused reports whether a node is up in gossip, but too old for the cluster. versions reports that.
func (v *View) isRefused(name string) bool {
	self, _ := v.Pool.Find(v.Self)
	node, _ := v.Pool.Find(name)
	return node.Obsolete || node.Levels.Supported < self.Levels.Required
}

// countsOn reports whether a node may hold replicas. Without a ring, any known node may.
func (v *View) countsOn(name string) bool {
	for _, m := range holders(v.State) {
		if m.Name == name {
			return true
		}
	}
	return v.State == nil
}

// mismatches returns a problem for each cause, and replaces the advice of those problems that are its symptoms.
func (v *View) mismatches(problems []Problem) []Problem {
	var found []Problem
	if names := v.mismatched(netdiag.OtherKey); len(names) > 0 {
		const text = "Give all nodes the same --token: a node that was down during a rotation still has the old one. " +
			"A token file is reloaded without a restart."
		p := mismatch(problemkind.TokenMismatch, names, "a different cluster token than "+v.Self,
			remedy.Manual(remedy.CorrectToken, text, names...))
		p.State = deferToMismatch(problems, names, tokenFirst)
		found = append(found, p)
	}
	if names := v.mismatched(netdiag.OtherVersion); len(names) > 0 {
		const text = "Run the same version on all nodes, but read docs/reference/older-releases.md first."
		p := mismatch(problemkind.IncompatibleVersion, names, "a version that is incompatible with that of "+v.Self,
			remedy.Manual(remedy.Upgrade, text, names...))
		p.State = deferToMismatch(problems, names, versionFirst)
		found = append(found, p)
	}
	return found
}

// deferredToMismatches returns a problem that was found after mismatches, without advice that takes a running member for lost.
func (v *View) deferredToMismatches(p Problem) Problem {
	problems := []Problem{p}
	v.mismatches(problems)
	return problems[0]
}

func mismatch(kind string, names []string, difference string, correct remedy.Advice) Problem {
	p := Problem{
		Kind: kind,
		What: fmt.Sprintf("%s %s running, but with %s", list(names), english.PluralWord(len(names), "is", "are"), difference),
		Advice: remedy.Advise("%v Keep all stores. If an unrelated node has taken a member's --gossip address, "+
			"that member is down: see docs/operate/recover.md.", correct),
	}
	if len(names) == 1 {
		p.Node = names[0]
	}
	return p
}

// deferToMismatch replaces all advice that takes the running members for lost. It returns the worst state of
// the problems that had such advice, and at least Degraded.
func deferToMismatch(problems []Problem, running []string, instead string) State {
	isRunning := func(name string) bool { return slices.Contains(running, name) }
	state := Degraded
	for i := range problems {
		p := &problems[i]
		isSymptom := false
		var stopped []string
		for _, r := range p.Advice.Remedies() {
			switch r.Action {
			case remedy.StartNodes:
				isSymptom = isSymptom || slices.ContainsFunc(r.Nodes(), isRunning)
				stopped = append(stopped, slices.DeleteFunc(r.Nodes(), isRunning)...)
			case remedy.ForgetMember, remedy.ReplaceMember:
				isSymptom = isSymptom || slices.ContainsFunc(r.Nodes(), isRunning)
			case remedy.ForgetByForce, remedy.RecoverByForce: // They apply to all members that count as down.
				isSymptom = true
			}
		}
		if !isSymptom {
			continue
		}
		advice := remedy.Manual(remedy.ResolveOther, instead)
		if len(stopped) > 0 {
			advice = remedy.Advise("%v Also %v.", advice, remedy.Start(stopped...))
		}
		p.replaceAdvice(advice)
		if p.State == Down {
			state = Down
		}
	}
	return state
}
