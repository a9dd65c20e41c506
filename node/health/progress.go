package health

import (
	"fmt"
	"slices"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/thunderdb/thunderdb/internal/base/progress"
	"github.com/thunderdb/thunderdb/internal/vocab/problemkind"
	"github.com/thunderdb/thunderdb/internal/vocab/remedy"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node/internal/copying"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

// Progress is the progress of a rebalance. Todo is the total number of partition replicas to copy to new
// members, and Done estimates how many have been copied.
type Progress struct {
	version    uint64
	Todo, Done float64
}

// ProgressOf estimates the progress of the rebalance to the newest ring version, from the nodes' statistics in
// held. Members are weighted by the bytes that they must receive. For a member that does not report those, each
// new partition is assumed to have size bytes.
func ProgressOf(s *topology.State, held map[string]Stats, size float64) Progress {
	out := Progress{version: s.Version()}
	size = max(1, size)
	var total, done float64 // Both are in multiples of size.
	for at, m := range s.Ring.Members() {
		brings := float64(gainedBy(s, at))
		out.Todo += brings
		st, answered := held[m.Name]
		began := answered && st.To == out.version
		measured := st.Copying.Rebalance
		weight := brings
		if began && measured.Total > 0 {
			weight = float64(measured.Total) / size
		}
		total += weight
		switch {
		case s.Progress[m.Storage].Sync >= out.version:
			done += weight
		case !began:
		case measured.Total > 0:
			done += weight * measured.Estimate().Share
		case st.Coming == 0:
			done += weight
		default: // Coming falls only when all partitions of a source have arrived.
			done += min(0.99*brings, max(brings-float64(st.Coming), float64(st.Moved)/size))
		}
	}
	out.Done = out.Todo
	if done < total {
		out.Done = done * (out.Todo / total)
	}
	return out
}

// gainedBy counts the partitions that a member of the newest ring does not serve yet.
func gainedBy(s *topology.State, member int) (partitions int) {
	before := s.Read.IndexOf(s.Ring.Members()[member].Storage)
	for p := range s.Ring.Partitions() {
		if s.Ring.Holds(p, member) && (before < 0 || !s.Read.Holds(p, before)) {
			partitions++
		}
	}
	return partitions
}

// Later returns the progress to display, given the previous value p and a new measurement. Within one rebalance
// the result never decreases, even if a node temporarily fails to answer.
func (p Progress) Later(now Progress) Progress {
	if p.version == now.version && p.Todo == now.Todo {
		now.Done = max(now.Done, p.Done)
	}
	return now
}

// CopySize estimates the bytes transferred to copy one partition, from the statistics of the members that have
// answered.
func CopySize(r *ring.Ring, held map[string]Stats) float64 {
	bytes := int64(0)
	copies := 0
	for at, m := range r.Members() {
		if st, answered := held[m.Name]; answered {
			bytes += copying.Size(st.Keys+st.Tombstones, st.Bytes)
			copies += r.Held(at)
		}
	}
	return float64(bytes) / float64(max(1, copies))
}

// moved returns a text such as " (40%, about 3 minutes left)", or "" if there is nothing to move. left may be 0.
func (c *Change) moved(left time.Duration) string {
	if c == nil || c.BytesToMove == 0 {
		return ""
	}
	return fmt.Sprintf(" (%v)", progress.Estimate{Share: float64(c.BytesMoved) / float64(c.BytesToMove), Left: left})
}

// moved describes the progress of the rebalance, if there is one.
func (v *View) moved() string { return v.Change.moved(v.rebalanceLeft()) }

// rebalanceLeft returns the time that the slowest receiver needs, or 0 if that is unknown.
func (v *View) rebalanceLeft() (left time.Duration) {
	if v.Change == nil {
		return 0
	}
	for _, name := range v.Change.WaitingFor {
		st := v.Stats[name]
		measured := st.Copying.Rebalance
		hasCopiedAll := measured.Total > 0 && measured.Done == measured.Total
		hasAll := st.Coming == 0 || hasCopiedAll
		if st.To != v.Change.To || (!hasAll && measured.Left == 0) {
			return 0
		}
		left = max(left, measured.Left)
	}
	return left
}

// refilled describes the progress of a node that copies its damaged partitions, or returns "" if that is unknown.
func (v *View) refilled(name string) string {
	measured := v.Stats[name].Copying.Refill
	if measured.Total == 0 {
		return ""
	}
	return fmt.Sprintf(" (%v)", measured.Estimate())
}

// hindrances reports the members whose errors block the rebalance, other than for lack of space.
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

// moving reports a rebalance in progress. It reports nothing if a member is unavailable, because absences
// covers that case.
//
// A rebalance that adds missing replicas degrades the cluster until it ends. Copying the data is not enough,
// because a write needs a quorum in the older rings too, until they are dropped.
func (v *View) moving() []Problem {
	if v.Change == nil || len(v.away()) > 0 {
		return nil
	}
	p := Problem{Kind: problemkind.Rebalance, State: OK, What: v.purpose() + v.moved()}
	wanted := v.State.Ring.Record().Replicas
	hasEnoughMembers := v.State.Ring.Copies() == wanted // Otherwise tooFew reports the lack, which outlasts the rebalance.
	if c := Cover(v.State, func(*ring.Member) bool { return true }); hasEnoughMembers && c.weakest < wanted {
		p.State = Degraded
		p.What += fmt.Sprintf("; until that ends, some keys have only %d of %d replicas", c.weakest, wanted)
		if !c.spare {
			p.What += " and cannot tolerate a failure"
		}
	}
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
	if replicas := v.State.Ring.Record().Replicas; replicas > v.State.Live[0].Record().Replicas {
		return fmt.Sprintf("the replication factor is being raised to %d", replicas)
	}
	return "a rebalance is in progress"
}

// joining returns the names of the members that the current rebalance adds.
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

// pendingJoins reports what each joining node is waiting for. It skips the nodes that rejectedJoins reports.
func (v *View) pendingJoins() []Problem {
	var out []Problem
	for _, name := range v.candidates() {
		p := Problem{Kind: problemkind.JoinPending, State: OK, Node: name, What: name + " is up and about to join"}
		seen, _ := v.Pool.Find(name)
		st, answered := v.Stats[name]
		switch {
		case v.rejection(topology.RejectedJoin, name) != nil:
			continue
		case v.isDraining(name):
			continue
		case v.Queue != nil && slices.Contains(v.Queue.New, name):
			p.What = fmt.Sprintf("%s is waiting to join while %s %s down", name, list(v.Queue.Down), english.PluralWord(len(v.Queue.Down), "is", "are"))
		case !answered && v.State.Forgotten(seen.Storage):
			p.What = fmt.Sprintf("%s was removed and does not answer %s; it may be restarting to rejoin", name, v.Self)
			p.Advice = remedy.Manual(remedy.Wait, "Wait a few seconds first.").Then(reach(v.Self, name))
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
