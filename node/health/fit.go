package health

import (
	"fmt"
	"slices"

	"github.com/thunderdb/thunderdb/internal/vocab/problemkind"
	"github.com/thunderdb/thunderdb/internal/vocab/remedy"
	"github.com/thunderdb/thunderdb/internal/vocab/sizing"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node/internal/forecast"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

// This file reports topology changes that do not fit, and zones that do not protect the data.

// Space converts a node's statistics into the input for a space forecast. Uncertain figures are estimated
// optimistically, so that they do not block a topology change.
func (st Stats) Space(seen *membership.Node) forecast.Store {
	const largestHeadroom = 8 // A small store's headroom is an eighth of its size, and a large one's is less.
	uncompressed := sizing.Uncompressed(st.Keys+st.Tombstones, st.Bytes)
	return forecast.Store{
		Storage:      seen.Storage,
		Free:         st.StoreFree,
		Total:        st.StoreSize,
		Headroom:     st.StoreSize / largestHeadroom,
		Data:         min(st.StoreBytes, uncompressed),
		Uncompressed: uncompressed,
		Evicts:       seen.Eviction != 0,
		MissesWrites: st.Lacks != "" && !st.CatchingUp,
	}
}

// rejection returns the rejected change of a node, or nil.
func (v *View) rejection(kind topology.RejectionKind, name string) *topology.Rejection {
	for i := range v.Rejections {
		if r := &v.Rejections[i]; r.Kind == kind && r.Member.Name == name {
			return r
		}
	}
	return nil
}

// rejectedJoins finds the nodes that cannot join for lack of space.
func (v *View) rejectedJoins() (out []Problem) {
	for _, r := range v.Rejections {
		if r.Kind != topology.RejectedJoin {
			continue
		}
		name := r.Member.Name
		advice := remedy.Advise("%v, or %v", remedy.MoreSpace(r.Shortage.Nodes...), v.otherWaysToFit(r))
		if v.State.Ring.Index(name) < 0 {
			advice = remedy.Advise("%v, or %v", advice, remedy.Stop(name))
		}
		out = append(out, Problem{
			Kind: problemkind.JoinRejected, State: Degraded, Node: name,
			What:   fmt.Sprintf("%s cannot join for lack of space: %s", name, r.Shortage.Figures),
			Advice: remedy.Advise("%v. To join anyway, %v.", advice, restartWith("--ignore-space", name)),
		})
	}
	return out
}

// otherWaysToFit returns the remedies for a rejected join that need no larger stores, as part of a sentence.
func (v *View) otherWaysToFit(r topology.Rejection) remedy.Advice {
	name := r.Member.Name
	isTooSmall := slices.Contains(r.Shortage.Nodes, name)
	away := v.away()
	switch {
	case isTooSmall && r.Member.Weight > 1:
		return restartWith("a lower --weight", name)
	case isTooSmall:
		return remedy.Manual(remedy.AddNodes, fmt.Sprintf("add more nodes with %s so that each holds less", v.storeFlag()))
	case len(away) > 0 && v.State.Ring.Index(name) < 0: // Only the same name gets the same partitions.
		rename := fmt.Sprintf("give the new node an empty store (%s) and the name, weight and zone of %s, "+
			"so that the others receive nothing", v.storeFlag(), away[0].Name)
		return remedy.Advise("%v, or %v", deleteKeys(), remedy.Manual(remedy.ChangeSettings, rename, name))
	}
	return deleteKeys()
}

// rejectedSettings is the problem of members whose new weights or zones do not fit.
func rejectedSettings(names []string, short *forecast.Shortage) Problem {
	return Problem{
		Kind: problemkind.SettingsRejected, State: Degraded,
		What: fmt.Sprintf("the new --weight or --zone of %s does not fit: %s", list(names), short.Figures),
		Advice: remedy.Advise("%v, or %v, or change the other members too if that evens out the shares. To rebalance anyway, %v.",
			remedy.MoreSpace(short.Nodes...), restartWith("the previous settings", names...), restartWith("--ignore-space", names[0])),
	}
}

func restartWith(settings string, names ...string) remedy.Advice {
	return remedy.Manual(remedy.ChangeSettings, fmt.Sprintf("restart %s with %s", list(names), settings), names...)
}

// removalFits reports whether the other members can probably take over the replicas of one that is down.
func (v *View) removalFits(m *ring.Member) bool {
	const maxForecasts = 4 // Each builds a ring, which is slow in a large cluster.
	if v.rejection(topology.RejectedRemoval, m.Name) != nil {
		return false
	}
	current := v.State.Ring
	if !v.State.Settled() || len(v.Down) > maxForecasts {
		return true
	}
	if len(Incomplete(current, v.Stats)) > 0 {
		return false
	}
	record := current.Record()
	record.Members = slices.DeleteFunc(record.Members, func(other ring.Member) bool { return other.Name == m.Name })
	record.Ungrouped = slices.DeleteFunc(record.Ungrouped, func(name string) bool { return name == m.Name })
	next, err := ring.New(record)
	if err != nil { // It is the only member.
		return false
	}
	stores := forecast.Stores{}
	for name, stats := range v.Stats {
		seen, _ := v.Pool.Find(name)
		stores[name] = stats.Space(&seen)
	}
	f := forecast.New(forecast.Rings{Read: current, Newest: current, Next: next}, stores)
	return f.Shortage() == nil
}

// Incomplete returns the members that are missing writes, if the removal of a member of r would move replicas.
// No member is removed automatically meanwhile.
func Incomplete(r *ring.Ring, stats map[string]Stats) (names []string) {
	if len(r.Members()) <= r.Copies() || r.Record().Cache {
		return nil
	}
	for _, m := range r.Members() {
		if stats[m.Name].Lacks != "" {
			names = append(names, m.Name)
		}
	}
	return names
}

// zoneWarnings finds zones that are too few, badly uneven or misspelled.
func (v *View) zoneWarnings() (out []Problem) {
	for _, flaw := range forecast.ZoneFlaws(v.State.Ring) {
		out = append(out, Problem{
			Kind: problemkind.WeakZones, State: OK, Warning: "zone",
			What:   flaw.What,
			Advice: remedy.Manual(remedy.ChangeSettings, flaw.Do),
		})
	}
	return out
}
