package health

import (
	"fmt"
	"slices"

	"github.com/dustin/go-humanize/english"

	"github.com/thunderdb/thunderdb/internal/vocab/problemkind"
	"github.com/thunderdb/thunderdb/internal/vocab/remedy"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

// Progress is how many copies of partitions a change of the ring brings to new places, and
// about how many are there.
type Progress struct {
	version    uint64
	Todo, Done float64
}

// ProgressOf counts them for the newest version, where a copy has about so many bytes. A
// member that does not answer, or has not begun, has none of its new ones yet.
func ProgressOf(s *topology.State, held map[string]Stats, size float64) Progress {
	out := Progress{version: s.Version()}
	for at, m := range s.Ring.Members() {
		before := s.Read.IndexOf(m.Storage)
		brings := 0.0
		for p := range s.Ring.Partitions() {
			if s.Ring.Holds(p, at) && (before < 0 || !s.Read.Holds(p, before)) {
				brings++
			}
		}
		out.Todo += brings
		st, answered := held[m.Name]
		switch {
		case s.Progress[m.Storage].Sync >= out.version, answered && st.To == out.version && st.Coming == 0:
			out.Done += brings
		case answered && st.To == out.version:
			// Many copies come at once, and count as there when all of them are.
			out.Done += min(0.99*brings, max(brings-float64(st.Coming), float64(st.Moved)/max(1, size)))
		}
	}
	return out
}

// Later returns what is to be shown after p: of one change it never gets less, though a
// node may not answer for a while.
func (p Progress) Later(now Progress) Progress {
	if p.version == now.version && p.Todo == now.Todo {
		now.Done = max(now.Done, p.Done)
	}
	return now
}

// CopySize returns about how many bytes a copy of a partition has, as far as the members
// that hold them have answered.
func CopySize(r *ring.Ring, held map[string]Stats) float64 {
	bytes, copies := int64(0), 0
	for at, m := range r.Members() {
		if st, answered := held[m.Name]; answered {
			bytes, copies = bytes+st.Bytes, copies+r.Held(at)
		}
	}
	return float64(bytes) / float64(max(1, copies))
}

// moved returns how much of a change's data is where it belongs, such as " (40%)"; ""
// where there is none to move.
func (c *Change) moved() string {
	if c == nil || c.BytesToMove == 0 {
		return ""
	}
	return fmt.Sprintf(" (%d%%)", 100*c.BytesMoved/c.BytesToMove)
}

// hindrances finds members that cannot do their part in a change of the ring.
func (v *View) hindrances() []Problem {
	if v.Change == nil {
		return nil
	}
	var out []Problem
	for _, name := range v.Change.WaitingFor {
		if why := v.Change.Reasons[name]; why != "" && !v.Stats[name].TransferFull {
			out = append(out, Problem{
				Kind: problemkind.RebalanceBlocked, State: Degraded, Node: name,
				What:   fmt.Sprintf("%s is blocking the rebalance: %s", name, why),
				Advice: remedy.Advise("%v The rebalance continues once the cause is fixed.", investigate(name)),
			})
		}
	}
	return out
}

// moving tells who is being filled, and who hands over what it holds. Where somebody is
// away, that says it.
func (v *View) moving() []Problem {
	if v.Change == nil || len(v.away()) > 0 {
		return nil
	}
	p := Problem{Kind: problemkind.Rebalance, State: OK, What: v.purpose() + v.Change.moved()}
	return []Problem{p.endedBy(v.rebalance())}
}

// purpose says what the current rebalance does.
func (v *View) purpose() string {
	if names := v.joining(); len(names) > 0 {
		return fmt.Sprintf("%s %s joining and receiving data", list(names), english.PluralWord(len(names), "is", "are"))
	}
	var leaving []string
	for _, m := range v.State.Read.Members() {
		if v.State.Ring.IndexOf(m.Storage) < 0 {
			leaving = append(leaving, m.Name)
		}
	}
	if len(leaving) > 0 {
		return fmt.Sprintf("%s %s being decommissioned", list(leaving), english.PluralWord(len(leaving), "is", "are"))
	}
	return "a rebalance is in progress"
}

// joining returns the names of the members that a change of the ring brings in.
func (v *View) joining() []string {
	var out []string
	for _, m := range v.State.Ring.Members() {
		if v.State.Read.Index(m.Name) < 0 {
			out = append(out, m.Name)
		}
	}
	return out
}

// candidates returns the names of the nodes that are up and are not members yet.
func (v *View) candidates() (names []string) {
	for _, seen := range v.Pool.Nodes() {
		if v.State.Ring.Index(seen.Name) < 0 && seen.Status != membership.Down && seen.Status != membership.Leaving {
			names = append(names, seen.Name)
		}
	}
	return names
}

// newcomers says what the candidates wait for, unless rejectedJoins does.
func (v *View) newcomers() []Problem {
	var out []Problem
	for _, name := range v.candidates() {
		p := Problem{Kind: problemkind.JoinPending, State: OK, Node: name, What: name + " is up and about to join"}
		st, answered := v.Stats[name]
		switch {
		case v.rejection(topology.RejectedJoin, name) != nil:
			continue
		case v.isDraining(name):
			continue
		case v.Queue != nil && slices.Contains(v.Queue.New, name):
			p.What = fmt.Sprintf("%s is waiting to join while %s %s down", name, list(v.Queue.Down), english.PluralWord(len(v.Queue.Down), "is", "are"))
		case !answered:
			p.What = fmt.Sprintf("%s is up but does not answer %s, so it cannot join", name, v.Self)
			p.Advice = reach(v.Self, name)
		case st.Waits != "":
			p.What = fmt.Sprintf("%s is waiting to join: %s", name, st.Waits)
			p = p.endedBy(v.startup(name))
		}
		out = append(out, p)
	}
	return out
}

// isDraining reports whether a candidate is in fact on its way out. Gossip does not show that after a restart.
func (v *View) isDraining(name string) bool {
	at := v.State.Read.Index(name)
	return at >= 0 && v.lapseOf(&v.State.Read.Members()[at]) == present
}

// altered reports the pending weights and zones.
func (v *View) altered() []Problem {
	names := v.Pending()
	if len(names) == 0 {
		return nil
	}
	unchecked := func(name string) bool { return v.rejection(topology.RejectedSettings, name) == nil }
	if !slices.ContainsFunc(names, unchecked) {
		return []Problem{rejectedSettings(names, &v.rejection(topology.RejectedSettings, names[0]).Shortage)}
	}
	return []Problem{{
		Kind: problemkind.SettingsPending, State: OK,
		What: fmt.Sprintf("%s %s a new --weight or --zone: the rebalance starts 30 seconds after the last restart, if it fits",
			list(names), english.PluralWord(len(names), "has", "have")),
	}}
}
