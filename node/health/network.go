package health

import (
	"fmt"
	"maps"
	"slices"

	"github.com/thunderdb/thunderdb/internal/base/invariant"
	"github.com/thunderdb/thunderdb/internal/vocab/netdiag"
	"github.com/thunderdb/thunderdb/internal/vocab/problemkind"
	"github.com/thunderdb/thunderdb/internal/vocab/remedy"
)

// WithNetwork adds what the nodes have found wrong with the network to problems, which are sorted
// worst first. A network fault comes before the other problems of its state, because they are
// usually its symptoms. Only Self, Pool and Stats have to be set, and State if there is a ring.
func (v *View) WithNetwork(problems []Problem) []Problem {
	var faults []netdiag.Fault
	warnings := v.moves()
	found, splitFrom := v.splits()
	for i := range found {
		found[i].State = deferToSplit(found[i], problems)
	}
	found = append(found, v.mismatches(problems)...)
	for _, name := range slices.Sorted(maps.Keys(v.Stats)) {
		report := v.Stats[name].Network
		if report == nil {
			continue
		}
		faults = append(faults, report.Faults...)
		for _, seed := range report.Seeds {
			switch p := v.seedProblem(name, seed); {
			case slices.Contains(splitFrom, seed.Cluster):
				// The split says more.
			case p.Warning == "":
				found = append(found, p)
			case v.State != nil: // a node that is still looking for its cluster explains its seeds already
				warnings = append(warnings, p)
			}
		}
	}
	for _, d := range netdiag.Diagnose(faults) {
		p := Problem{Kind: problemkind.NetworkFault, State: OK, Node: d.Node, What: d.What, Advice: d.Advice()}
		if d.Kind == netdiag.NoUDP {
			p.Kind = problemkind.NoUDP
			p.Warning = "network"
			warnings = append(warnings, p)
			continue
		}
		p.State = v.effectOf(d, Worst(problems))
		found = append(found, p)
		v.deferTo(d, problems)
	}
	if len(found) > 0 {
		problems = withAdvice(worstFirst(append(found, problems...)))
	}
	if invariant.Enabled {
		v.checkCommands(problems)
	}
	return render(append(problems, warnings...), v.Stats)
}

// seedProblem describes a seed of a node that answers for another cluster, or cannot be used.
func (v *View) seedProblem(node string, seed netdiag.Seed) Problem {
	if seed.Cluster == "" {
		return Problem{
			Kind: problemkind.WrongSeed, State: OK, Warning: "network", Node: node,
			Advice: remedy.Manual(seed.Action(), seed.Remedy(), node),
			What:   fmt.Sprintf("the seed %s of %s %s", seed, node, seed.Outcome.Predicate()),
		}
	}
	what, do := netdiag.OtherCluster(node, seed)
	p := Problem{Kind: problemkind.OtherCluster, State: Degraded, Node: node, What: what, Advice: remedy.Manual(remedy.MergeClusters, do)}
	if node != v.Self {
		// The remedy may be a rolling restart, which must be able to wait for OK at the restarted node.
		p.State = OK
		p.Warning = "cluster"
	}
	return p
}

// effectOf returns the state that a broken link causes. worst is the state by all other problems.
func (v *View) effectOf(d netdiag.Diagnosis, worst State) State {
	ends := append([]string{d.Node}, d.Others...)
	involvesSelf := slices.Contains(ends, v.Self)
	isMember := func(name string) bool { return v.State != nil && v.State.Ring.Index(name) >= 0 }
	betweenMembers := isMember(d.Node) && slices.ContainsFunc(d.Others, isMember)
	keepsSelfOut := involvesSelf && !isMember(v.Self)
	switch {
	case !betweenMembers && !keepsSelfOut:
		return OK // it only keeps another node from joining
	case worst == Down && (keepsSelfOut || slices.ContainsFunc(ends, v.outOfReach)):
		return Down
	}
	return Degraded
}

// outOfReach reports whether a node seems down, or has not answered.
func (v *View) outOfReach(name string) bool {
	_, answered := v.Stats[name]
	return !answered || isDown(v.Pool, name)
}

// deferTo replaces the advice to start or replace a node that a diagnosis shows to be running.
func (v *View) deferTo(d netdiag.Diagnosis, problems []Problem) {
	for i := range problems {
		p := &problems[i]
		if p.Node == d.Node && p.Warning == "" && v.outOfReach(d.Node) {
			p.replaceAdvice(remedy.Manual(remedy.ResolveOther, "Resolve the network fault first."))
		}
	}
}
