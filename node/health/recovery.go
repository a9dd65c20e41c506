package health

import (
	"fmt"
	"slices"

	"github.com/dustin/go-humanize/english"

	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node/topology"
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
	for _, m := range s.Ring.Members() {
		seen, known := view.Find(m.Name)
		if known && seen.Status != membership.Down && seen.Storage != 0 && seen.Storage != m.Storage {
			names = append(names, m.Name)
		}
	}
	if len(names) == 0 || s.Intact(UpIn(view)) {
		return nil
	}
	return names
}

// WithDataLoss adds to problems what is known about stores that have lost data, or may lose it
// unnoticed. s is nil if the node knows no ring. former names the members of its ring before its own
// store failed. The worst problem comes first.
func WithDataLoss(problems []Problem, s *topology.State, view *membership.View, stats map[string]Stats, former []string) []Problem {
	if s != nil && s.Ring.Record().Cache {
		problems = append(problems, Problem{State: OK, What: "the nodes store keys in Memcached, which can evict them: replicas cannot be verified"})
	}
	names := Irreplaceable(s, view)
	state := Degraded
	if s == nil || Worst(problems) == Down {
		state = Down
	}
	down := slices.DeleteFunc(slices.Clone(former), func(name string) bool {
		_, known := view.Find(name)
		return known || s != nil
	})
	for _, seen := range view.Nodes() {
		if q := stats[seen.Name].Quarantine; q == Held || q == Checking && s == nil {
			names = append(names, seen.Name)
		} else if seen.Status == membership.Down && (s == nil || s.Ring.Index(seen.Name) >= 0) {
			down = append(down, seen.Name)
		}
	}
	if len(names) == 0 {
		return problems
	}
	slices.Sort(names)
	names = slices.Compact(names)
	p := Problem{
		State: state,
		What: fmt.Sprintf("the %s of %s lost data that no healthy majority can rebuild; the remaining keys are kept",
			english.PluralWord(len(names), "store", ""), list(names)),
		Do: "Run `thunderdb recover` to continue from them. Recent writes may be missing.",
	}
	if len(down) > 0 {
		p.Do = fmt.Sprintf("Start %s, then run `thunderdb recover` to continue from the remaining keys. "+
			"To continue without %[1]s, add --force.", list(down))
	}
	if s == nil {
		return []Problem{p} // it explains why there is no ring
	}
	return slices.Insert(problems, 0, p)
}
