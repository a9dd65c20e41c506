package health

import (
	"fmt"
	"slices"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/thunderdb/thunderdb/internal/vocab/damage"
	"github.com/thunderdb/thunderdb/internal/vocab/problemkind"
	"github.com/thunderdb/thunderdb/internal/vocab/remedy"
	"github.com/thunderdb/thunderdb/node/internal/healplan"
	"github.com/thunderdb/thunderdb/ring"
)

const (
	// damageStallAfter is how long the repair of partitions may make no progress before it needs attention.
	damageStallAfter = 30 * time.Second
	// damageNotice is how long repaired damage is reported. The alert in deploy/prometheus uses the same time.
	damageNotice = 24 * time.Hour
)

// Damage is what a node reports about the files of its store.
type Damage struct {
	// Partitions lists, in ascending order, the partitions on which the node does not vote.
	Partitions []int `json:"partitions,omitempty"`
	// Incidents lists the open incidents and the most recent others, oldest first.
	Incidents []damage.Incident `json:"incidents,omitempty"`
	// Found counts all incidents in the life of the store.
	Found int64 `json:"found,omitempty"`
	// Hindrance is why the last attempt to repair Partitions has failed, or "".
	Hindrance string `json:"hindrance,omitempty"`
	// Stalled is how long their repair has made no progress.
	Stalled time.Duration `json:"stalled,omitempty"`
	// Missing is a directory or file of the running store that was deleted, moved or replaced, or "".
	Missing string `json:"missing,omitempty"`
	// Scrubbed is when the store last finished verifying its files, or zero.
	Scrubbed time.Time `json:"scrubbed,omitzero"`
}

// File returns the file of the newest open incident, or "". d may be nil.
func (d *Damage) File() string {
	if d == nil {
		return ""
	}
	for _, incident := range slices.Backward(d.Incidents) {
		if incident.Repaired.IsZero() {
			return incident.File
		}
	}
	return ""
}

// AffectsKeys reports whether the damage has taken partitions, or the whole store, out of service. Other
// damage, such as to the expiry index, can be repaired without another replica.
func (d *Damage) AffectsKeys() bool { return len(d.Partitions) > 0 || d.setAside() != nil }

// closed returns the partitions on which a member does not vote.
func (v *View) closed(m *ring.Member) []int {
	if d := v.Stats[m.Name].Damage; d != nil && UpIn(v.Pool)(m) {
		return d.Partitions
	}
	return nil
}

func (v *View) isClosed(m *ring.Member, partition int) bool {
	_, found := slices.BinarySearch(v.closed(m), partition)
	return found
}

// damagedMembers returns the members that have closed partitions, each once.
func (v *View) damagedMembers() (damaged []*ring.Member) {
	for _, m := range holders(v.State) {
		known := slices.ContainsFunc(damaged, func(other *ring.Member) bool { return other.Storage == m.Storage })
		if !known && len(v.closed(&m)) > 0 {
			damaged = append(damaged, &m)
		}
	}
	return damaged
}

// conditionOf returns what a member can contribute to the repair of a partition.
func (v *View) conditionOf(m *ring.Member, partition int) healplan.Condition {
	switch lapse := v.lapseOf(m); {
	case lapse == emptied:
		return healplan.Emptied
	case lapse != present && !v.returned(m):
		return healplan.Away
	case v.isClosed(m, partition):
		return healplan.Damaged
	}
	return healplan.Intact
}

// prospect describes whether the damaged partitions of one member can be repaired.
type prospect struct {
	verdict     healplan.Verdict // the worst verdict of any partition
	partitions  int              // number of partitions with that verdict
	obstacles   []string         // names of the members that block their repair
	unavailable int              // number of partitions without a quorum
}

func (v *View) prospectOf(m *ring.Member) prospect {
	var out prospect
	for _, p := range v.closed(m) {
		if !v.State.Holds(m.Storage, p) {
			continue
		}
		votes := func(other *ring.Member) bool { return v.conditionOf(other, p) == healplan.Intact }
		if _, spare := coverPartition(v.State, p, votes); spare < 0 {
			out.unavailable++
		}
		plan := healplan.Of(v.State, m.Storage, p)
		verdict, obstacles := plan.Judge(func(other *ring.Member) healplan.Condition { return v.conditionOf(other, p) })
		if verdict > out.verdict {
			out.verdict = verdict
			out.partitions = 0
			out.obstacles = nil
		}
		if verdict == out.verdict {
			out.partitions++
			for _, obstacle := range obstacles {
				out.obstacles = append(out.obstacles, obstacle.Name)
			}
		}
	}
	slices.Sort(out.obstacles)
	out.obstacles = slices.Compact(out.obstacles)
	return out
}

// damages reports each member with closed partitions.
func (v *View) damages() (out []Problem) {
	all := v.State.Ring.Partitions()
	for _, m := range v.damagedMembers() {
		d := v.Stats[m.Name].Damage
		prospect := v.prospectOf(m)
		p := Problem{
			Kind: problemkind.Damage, State: Degraded, Node: m.Name,
			What: fmt.Sprintf("%s has a damaged file, %s, and does not serve %s", m.Name, d.File(), exactShare(len(d.Partitions), all)),
		}
		if prospect.unavailable > 0 {
			p.State = Down
			p.What = fmt.Sprintf("%s are unavailable: %s", exactShare(prospect.unavailable, all), p.What)
		}
		switch prospect.verdict {
		case healplan.Ready:
			p.What += "; it is copying them from the other replicas" + v.refilled(m.Name)
			p = v.repairing(p, d)
		case healplan.Waiting:
			p.What += "; their repair needs " + list(prospect.obstacles)
			p = v.adviseWaiting(p, prospect.obstacles)
		case healplan.Lost:
			p.What += fmt.Sprintf("; too few other replicas are left to repair %s", exactShare(prospect.partitions, all))
			p.Advice = v.adviseLost(prospect.obstacles)
		}
		out = append(out, p)
	}
	return out
}

// repairing returns the problem of a member whose sources are all there. It is not transient while a replica is full,
// because the repair can make progress until it reaches a key that it must write to that replica.
func (v *View) repairing(p Problem, d *Damage) Problem {
	repair := task{node: p.Node, reported: true, idle: d.Stalled, limit: damageStallAfter}
	failing := !repair.progressing() && d.Hindrance != ""
	switch full := v.fullRepairers(); {
	case len(full) > 0 && failing:
		p.Advice = remedy.Advise("%v, and keep all stores until the repair has completed. It fails with: %v.", remedy.MoreSpace(full...), d.Hindrance)
	case len(full) > 0:
		p.Advice = remedy.Advise("%v, and keep all stores until the repair has completed. A full store can block it.", remedy.MoreSpace(full...))
	case failing:
		text := fmt.Sprintf("Remove what keeps the repair from completing, and keep all stores until it has: %s.", d.Hindrance)
		p.Advice = remedy.Manual(remedy.Unblock, text, p.Node)
	default:
		return p.endedBy(repair)
	}
	return p
}

// fullRepairers returns the replicas of damaged partitions whose stores are full. A repair can write to its sources too.
func (v *View) fullRepairers() (full []string) {
	var closed []int
	for _, m := range v.damagedMembers() {
		closed = append(closed, v.closed(m)...)
	}
	for _, m := range holders(v.State) {
		holds := func(p int) bool { return v.State.Holds(m.Storage, p) }
		if UpIn(v.Pool)(&m) && v.Stats[m.Name].Full && slices.ContainsFunc(closed, holds) {
			full = append(full, m.Name)
		}
	}
	slices.Sort(full)
	return slices.Compact(full)
}

// adviseWaiting completes the problem of a member whose repair is waiting for other members. Members that are
// up but not serving are reported separately, with their own advice.
func (v *View) adviseWaiting(p Problem, awaited []string) Problem {
	if v.needingAbsentSources() == nil { // A removed member matters only as a source.
		awaited = slices.DeleteFunc(slices.Clone(awaited), v.hasDeparted)
	}
	if len(awaited) == 0 {
		return p.endedBy(v.rebalance())
	}
	stopped := slices.DeleteFunc(slices.Clone(awaited), func(name string) bool { return !isDown(v.Pool, name) })
	if len(stopped) == 0 {
		p.Advice = remedy.Advise("Keep all stores until the repair has completed. %v", investigate(awaited[0]))
		return p
	}
	if m := v.memberDown(stopped); m != nil && v.needingAbsentSources() == nil {
		p.Advice = v.adviceForDown(m, remedy.Start(m.Name)) // Its removal also ends the wait, and loses nothing.
		return p
	}
	start := remedy.Advise("%v; the repair then needs no action. Do not empty the store of %v or of any other member.", remedy.Start(stopped...), p.Node)
	p.Advice = start.Then(recoverWithoutSources())
	return p
}

func recoverWithoutSources() remedy.Advice {
	return remedy.LastResort("if that is impossible, run %v. That can lose writes to these keys.", remedy.ForceRecover())
}

// hasDeparted reports whether a member is down, and only this node's outdated ring still has it.
func (v *View) hasDeparted(name string) bool {
	return slices.ContainsFunc(v.away(), func(m *ring.Member) bool { return m.Name == name && v.lapseOf(m) == departed })
}

// memberDown returns one of the named members that is down and has not been removed, or nil.
func (v *View) memberDown(names []string) *ring.Member {
	for _, m := range v.away() {
		if v.lapseOf(m) == gone && slices.Contains(names, m.Name) {
			return m
		}
	}
	return nil
}

// needingAbsentSources returns a damaged member that has too few sources without the members that are down, or nil.
func (v *View) needingAbsentSources() *ring.Member {
	for _, m := range v.damagedMembers() {
		for _, p := range v.closed(m) {
			if !v.State.Holds(m.Storage, p) {
				continue
			}
			plan := healplan.Of(v.State, m.Storage, p)
			verdict, _ := plan.Judge(func(other *ring.Member) healplan.Condition {
				if isDown(v.Pool, other.Name) {
					return healplan.Emptied
				}
				return v.conditionOf(other, p)
			})
			if verdict == healplan.Lost {
				return m
			}
		}
	}
	return nil
}

// adviseLost is the advice for partitions with too few copies.
func (v *View) adviseLost(obstacles []string) remedy.Advice {
	var stopped []string
	for _, m := range v.away() {
		if isDown(v.Pool, m.Name) && !slices.Contains(stopped, m.Name) {
			stopped = append(stopped, m.Name)
		}
	}
	run := v.adviseRecovery(stopped, "continue with what is left of these keys. "+
		"It touches no others and deletes nothing, but writes that only the damaged blocks held stay lost.")
	if len(obstacles) == 0 && len(stopped) == 0 {
		return remedy.Advise("%v Then restore a backup if you have one.", run)
	}
	return remedy.Advise("Do not empty any store. %v", run)
}

// exactShare formats a number of partitions as a percentage of the keys, with decimals if it is below 1%.
func exactShare(partitions, all int) string {
	if 100*partitions >= all {
		return shareOfKeys(partitions, all)
	}
	return fmt.Sprintf("%.1g%% of the keys", 100*float64(partitions)/float64(all))
}

// setAside returns the open incident for which a store has set all its files aside, or nil. d may be nil.
func (d *Damage) setAside() *damage.Incident {
	if d == nil {
		return nil
	}
	at := slices.IndexFunc(d.Incidents, func(in damage.Incident) bool { return in.Whole && in.Repaired.IsZero() })
	if at < 0 {
		return nil
	}
	return &d.Incidents[at]
}

// damagedDisks warns of the nodes that have had damage recently, because their disks may be failing.
func (v *View) damagedDisks(nodes []string) (out []Problem) {
	for _, name := range nodes {
		d := v.Stats[name].Damage
		if d == nil {
			continue
		}
		recent := slices.DeleteFunc(slices.Clone(d.Incidents), func(in damage.Incident) bool {
			if in.Repaired.IsZero() {
				return !in.Whole
			}
			return v.Now.Sub(in.Repaired) > damageNotice
		})
		if len(recent) == 0 {
			continue
		}
		last := recent[len(recent)-1]
		p := Problem{
			Kind: problemkind.RecentDamage, State: OK, Node: name, Warning: "damage",
			What: fmt.Sprintf("%s found a damaged file %s ago, %s, which affected %s", name, v.since(last.Found), last.File, v.affected(&last)),
			Advice: remedy.Manual(remedy.CheckDisk,
				"Check its disk, for example with smartctl and the system log. If damage recurs, replace the disk while the state is OK.", name),
		}
		if len(recent) > 1 {
			p.What += fmt.Sprintf(", and %s before", english.Plural(len(recent)-1, "other", ""))
		}
		if !last.Repaired.IsZero() {
			p.What += "; it is repaired"
		}
		if !last.Repaired.IsZero() && last.Kept != "" {
			p.Advice = p.Advice.Then(remedy.Advise("Delete %v when you no longer need the damaged files.", last.Kept))
		}
		out = append(out, p)
	}
	return out
}

// affected describes the keys of an incident.
func (v *View) affected(in *damage.Incident) string {
	switch {
	case in.Whole:
		return "all its keys"
	case in.Partitions == 0:
		return "no keys"
	case v.State == nil:
		return english.Plural(in.Partitions, "partition", "")
	}
	return exactShare(in.Partitions, v.State.Ring.Partitions())
}
