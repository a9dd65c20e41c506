package health

import (
	"fmt"
	"slices"

	"github.com/dustin/go-humanize/english"

	"github.com/thunderdb/thunderdb/internal/vocab/problemkind"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

// Quarantine is the state of a node whose store has lost data. It is "" for any other node.
type Quarantine string

// The states of a quarantine.
const (
	Checking  Quarantine = "checking"  // whether the other members can rebuild the store
	Held      Quarantine = "held"      // they cannot, so an operator has to decide
	Rejoining Quarantine = "rejoining" // the node waits to be admitted
)

// Irreplaceable returns the members that are back with another store, if too few others are up
// to rebuild them. s may be nil.
func Irreplaceable(s *topology.State, view *membership.View) (names []string) {
	if s == nil {
		return nil
	}
	for _, m := range holders(s) {
		seen, known := view.Find(m.Name)
		if known && seen.Status != membership.Down && !s.Forgotten(m.Storage) && seen.Storage != 0 && seen.Storage != m.Storage {
			names = append(names, m.Name)
		}
	}
	if len(names) == 0 || s.Intact(UpIn(view)) {
		return nil
	}
	return names
}

// holders returns the members of all live ring versions, except force-removed ones. Some appear
// more than once. s may be nil.
func holders(s *topology.State) (members []ring.Member) {
	if s == nil {
		return nil
	}
	for _, r := range s.Live {
		for _, m := range r.Members() {
			if !s.GaveUp(r) || !s.Forgotten(m.Storage) {
				members = append(members, m)
			}
		}
	}
	return members
}

// WithDataLoss adds to problems what is known about stores that have lost data, or may lose it
// unnoticed. s is nil if the node knows no ring. former names the members of its ring before its own
// store failed. The worst problem comes first.
func WithDataLoss(problems []Problem, s *topology.State, view *membership.View, stats map[string]Stats, former []string) []Problem {
	if s != nil && s.Ring.Record().Cache {
		problems = append(problems, Problem{
			Kind: problemkind.UnverifiedReplicas, State: OK,
			What: "the nodes store keys in Memcached, which can evict them: replicas cannot be verified",
		})
	}
	state := Degraded
	if s == nil || Worst(problems) == Down {
		state = Down
	}
	down := slices.DeleteFunc(slices.Clone(former), func(name string) bool {
		_, known := view.Find(name)
		return known || s != nil
	})
	awaited := false // whether a member is down that has not been removed
	for _, m := range holders(s) {
		if isDown(view, m.Name) {
			down = append(down, m.Name)
			awaited = awaited || !s.Forgotten(m.Storage)
		}
	}
	var names []string
	for _, seen := range view.Nodes() {
		if q := stats[seen.Name].Quarantine; q == Held || (q == Checking && s == nil) {
			names = append(names, seen.Name)
		} else if seen.Status == membership.Down && s == nil {
			down = append(down, seen.Name)
		}
	}
	// An empty store has nothing to recover. While members are down, the advice is to start or remove them.
	if len(names) > 0 || !awaited {
		names = append(names, Irreplaceable(s, view)...)
	}
	if len(names) == 0 {
		return problems
	}
	slices.Sort(names)
	slices.Sort(down)
	names = slices.Compact(names)
	down = slices.Compact(down)
	v := View{State: s, Pool: view, Stats: stats}
	p := Problem{
		Kind: problemkind.DataLoss, State: state,
		What: fmt.Sprintf("the %s of %s lost data that no healthy majority can rebuild; the remaining keys are kept",
			english.PluralWord(len(names), "store", ""), list(names)),
		Advice: v.adviseRecovery(down, "continue from the remaining keys. It deletes nothing, but writes that no store has stay lost."+
			v.mixedCollectionsAdvice()),
	}
	if len(down) > 0 {
		p.What += fmt.Sprintf(", and %s may have newer data", list(down))
	}
	p = v.deferredToMismatches(p)
	if s == nil {
		return render([]Problem{p}, stats) // it explains why there is no ring
	}
	return render(withAdvice(slices.Insert(problems, 0, p)), stats)
}

// missesSeed reports whether this node has met no running node at the address of one of its seeds.
func missesSeed(view *membership.View) bool {
	return slices.ContainsFunc(view.Seeds(), func(seed membership.Seed) bool {
		runsThere := func(n membership.Node) bool { return n.Gossip == seed.Addr && n.Status != membership.Down }
		return seed.Boot == 0 && !slices.ContainsFunc(view.Nodes(), runsThere)
	})
}
