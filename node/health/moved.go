package health

import (
	"fmt"
	"maps"
	"slices"

	"github.com/thunderdb/thunderdb/internal/vocab/netdiag"
	"github.com/thunderdb/thunderdb/internal/vocab/problemkind"
	"github.com/thunderdb/thunderdb/internal/vocab/remedy"
)

// moves returns one warning for all stores that have recently rejoined from a new address. It leaves the state OK,
// because most moves are intended.
func (v *View) moves() []Problem {
	var moved []string
	for _, name := range slices.Sorted(maps.Keys(v.Stats)) {
		if report := v.Stats[name].Network; report != nil && report.Move != (netdiag.Move{}) {
			moved = append(moved, name)
		}
	}
	if len(moved) == 0 {
		return nil
	}
	at := max(0, slices.Index(moved, v.Self))
	name := moved[at]
	move := v.Stats[name].Network.Move
	what := fmt.Sprintf("the store of %s has moved from %s to %s, and is still part of the same cluster", name, move.From, move.To)
	if others := slices.Delete(moved, at, at+1); len(others) > 0 {
		what += "; " + list(others) + " moved too"
	}
	return []Problem{{
		Kind: problemkind.StoreMoved, State: OK, Warning: "network", Node: name,
		What:   what,
		Advice: remedy.Manual(remedy.StopNodes, netdiag.MoveAdvice+".", name),
	}}
}
