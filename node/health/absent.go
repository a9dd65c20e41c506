package health

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"

	"github.com/thunderdb/thunderdb/internal/vocab/problemkind"
	"github.com/thunderdb/thunderdb/internal/vocab/remedy"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/ring"
)

// lapse is the reason why a member is unavailable, or present if it is available.
type lapse int

const (
	present   lapse = iota
	gone            // The member is down.
	emptied         // Its node has restarted with a different store.
	forgotten       // It was removed, and other members are taking over its partitions.
	departed        // It is down, and only this node's outdated ring still lists it.
	silent          // It is up in gossip, but does not answer.
	hanging         // Its store is unresponsive or unusable.
	starting        // It is not serving, because it is starting or stopping.
)

// kind returns the kind of problem for a member that is not present.
func (l lapse) kind() string {
	switch l {
	case gone:
		return problemkind.MemberDown
	case emptied:
		return problemkind.MemberEmptied
	case forgotten, departed:
		return problemkind.MemberRemoved
	case silent:
		return problemkind.MemberSilent
	case hanging:
		return problemkind.StoreFailing
	}
	return problemkind.MemberStarting
}

// lapseOf returns why a member is unavailable, or present if it is available.
func (v *View) lapseOf(m *ring.Member) lapse {
	seen, known := v.Pool.Find(m.Name)
	st, answered := v.Stats[m.Name]
	up := known && seen.Status != membership.Down
	switch {
	case up && seen.Storage != m.Storage:
		return emptied
	case v.State.Forgotten(m.Storage):
		return forgotten
	case !up && v.isFormer(m):
		return departed
	case !up:
		return gone
	case !answered:
		return silent
	case st.Trouble != "", v.missingPath(m) != "":
		return hanging
	case st.Waits != "":
		return starting
	}
	return present
}

// isDown reports whether no node of that name is up.
func isDown(pool *membership.View, name string) bool {
	seen, known := pool.Find(name)
	return !known || seen.Status == membership.Down
}

// away returns the unavailable members of all live ring versions, without duplicates.
func (v *View) away() []*ring.Member {
	var out []*ring.Member
	seen := map[uint64]bool{}
	for _, r := range v.State.Live {
		members := r.Members()
		for i := range members {
			m := &members[i]
			forceRemoved := v.State.GaveUp(r) && v.State.Forgotten(m.Storage) // No quorum needs such a member.
			if !seen[m.Storage] && !forceRemoved && v.lapseOf(m) != present {
				out = append(out, m)
			}
			seen[m.Storage] = true
		}
	}
	return out
}

// Coverage returns the availability of the partitions, counting only undamaged replicas on available members.
func (v *View) Coverage() Coverage {
	if len(v.away()) == 0 && len(v.damagedMembers()) == 0 {
		return Coverage{copies: v.State.Read.Copies()}
	}
	return v.coverage(v.isClosed)
}

// coverage computes the availability of the partitions. It excludes unavailable members, and the replicas for
// which closed returns true.
func (v *View) coverage(closed func(m *ring.Member, partition int) bool) Coverage {
	holds := func(m *ring.Member) bool { return v.lapseOf(m) == present || v.waitsToExit(m) }
	c := coverEach(v.State, func(m *ring.Member, p int) bool { return holds(m) && !closed(m, p) })
	if c.Unserved > 0 {
		serves := func(m *ring.Member, p int) bool { return (holds(m) || v.returned(m)) && !closed(m, p) }
		c.Unserved = coverEach(v.State, serves).Unserved
	}
	return c
}

// waitsToExit reports whether a member is shutting down. It serves as a replica until it exits.
func (v *View) waitsToExit(m *ring.Member) bool {
	return v.lapseOf(m) == starting && v.Stats[m.Name].Stopping
}

// returned reports whether a removed member is up with its store. It serves as a replica of the
// older ring versions until the rebalance is complete, but is about to discard its data.
func (v *View) returned(m *ring.Member) bool {
	st, answered := v.Stats[m.Name]
	return v.lapseOf(m) == forgotten && UpIn(v.Pool)(m) && answered && st.Trouble == ""
}

// absences reports each unavailable member, or a single outage if some keys cannot be served without them.
func (v *View) absences() []Problem {
	away := v.away()
	if len(away) == 0 {
		return nil
	}
	c := v.coverage(func(*ring.Member, int) bool { return false }) // Damage is a problem of its own.
	if c.Unserved > 0 {
		return []Problem{v.outage(away, c.Unserved)}
	}
	effect := fmt.Sprintf("its keys have %d of %d replicas", c.copies, v.State.Read.Copies())
	if !c.spare {
		effect += " and cannot tolerate another failure"
	}
	var out, exiting []Problem
	for _, m := range away {
		if v.waitsToExit(m) {
			p := Problem{Kind: problemkind.MemberStopping, State: Degraded, Node: m.Name, What: m.Name + " is shutting down"}
			exiting = append(exiting, v.advise(p, m))
			continue
		}
		p := Problem{Kind: v.lapseOf(m).kind(), State: Degraded, Node: m.Name, What: fmt.Sprintf("%s %s; %s", m.Name, v.describeLapse(m), effect)}
		out = append(out, v.advise(p, m))
	}
	return append(out, exiting...) // They may be waiting for the others.
}

// outage builds the problem for partitions that have no quorum because the members in away are unavailable.
func (v *View) outage(away []*ring.Member, unserved int) Problem {
	if v.isConnecting() {
		return v.connecting()
	}
	share := shareOfKeys(unserved, v.State.Ring.Partitions()) + " are unavailable"
	members := v.State.Ring.Members()
	there := 0
	for i := range members {
		if how := v.lapseOf(&members[i]); how != gone && how != departed && how != silent {
			there++
		}
	}
	var how, lost, stopped []string
	for _, m := range away {
		if v.lapseOf(m) == gone {
			lost = append(lost, m.Name)
		}
		if isDown(v.Pool, m.Name) { // a removed member still has its data
			stopped = append(stopped, m.Name)
		}
		if m.Name != v.Self || v.lapseOf(m) != starting || len(away) == 1 { // Omit this node if it only waits for the others.
			how = append(how, m.Name+" "+v.describeLapse(m))
		}
	}
	p := Problem{
		Kind: problemkind.Outage, State: Down,
		What: fmt.Sprintf("%s: %s; %s sees %d of %d members", share, strings.Join(how, ", "), v.Self, there, len(members)),
	}
	if len(lost) == 0 {
		return v.advise(p, away...)
	}
	slices.Sort(stopped)
	stopped = slices.Compact(stopped)
	if slices.ContainsFunc(lost, v.mayBeRestarting) { // A forced removal would include that member.
		p.Advice = awaitRestart(remedy.Start(stopped...))
		return p
	}
	if slices.ContainsFunc(away, func(m *ring.Member) bool { return v.Stats[m.Name].Backfilling }) {
		p.Advice = startOrForceRecovery(stopped)
		return p
	}
	start := remedy.Advise("%v. No data is lost if %v, so look for the disks or volumes. If %v, %v is in a network partition: ask another node with --addr.",
		remedy.Start(stopped...),
		english.PluralWord(len(stopped), "it returns with its store", "they return with their stores"),
		english.PluralWord(len(stopped), "it is running", "they are running"), v.Self)
	p.Advice = start.Then(v.forceAdvice(lost[0]))
	return p
}

// describeLapse returns a phrase such as "is down" that says why a member is unavailable.
func (v *View) describeLapse(m *ring.Member) string {
	switch v.lapseOf(m) {
	case gone:
		if a, known := v.Down[m.Storage]; known {
			return "has been down for " + v.since(a.Since)
		}
		return "is down"
	case emptied:
		if in := v.Stats[m.Name].Damage.setAside(); in != nil {
			return "has set its store aside because " + in.File + " is damaged"
		}
		if !v.State.Forgotten(m.Storage) {
			return "restarted with an empty store"
		}
		return "restarted with an empty store and is receiving its replicas" + v.moved()
	case forgotten:
		return "was removed and its data is being re-replicated" + v.moved()
	case departed:
		return "is no longer a member, but " + v.Self + " has not adopted that change yet"
	case silent:
		return "does not answer"
	case hanging:
		if path := v.missingPath(m); path != "" {
			return "rejects all writes because " + path + " was deleted, moved or replaced"
		}
		return "cannot use its store (" + v.Stats[m.Name].Trouble + ")"
	}
	return "is not serving (" + v.Stats[m.Name].Waits + ")"
}

// advise sets p's advice to the first that applies to any of the unavailable members. If none needs action, p
// is expected to resolve when they have started, or when a rebalance has replaced them.
func (v *View) advise(p Problem, away ...*ring.Member) Problem {
	var tasks []task
	for _, m := range away {
		p.Advice = v.adviceFor(m)
		if !p.Advice.IsZero() {
			return p
		}
		if how := v.lapseOf(m); how == forgotten || how == departed {
			tasks = append(tasks, v.rebalance())
		} else {
			tasks = append(tasks, v.startup(m.Name))
		}
	}
	return p.endedBy(tasks...)
}

// adviceFor returns the advice for an unavailable member. It is empty if a background task will resolve the
// problem.
func (v *View) adviceFor(m *ring.Member) remedy.Advice {
	switch v.lapseOf(m) {
	case gone:
		return v.adviceForDown(m, remedy.StartIt(m.Name))
	case silent:
		if v.isRefused(m.Name) {
			return remedy.Manual(remedy.ResolveOther, "Upgrade "+m.Name+" first.")
		}
		return reach(v.Self, m.Name)
	case hanging:
		if v.missingPath(m) != "" {
			return v.restoreFiles(m)
		}
		return checkDisk(m.Name)
	case starting:
		if v.Stats[m.Name].Stopping {
			text := fmt.Sprintf("Start %s again when it has stopped. If it does not stop, its log says why.", m.Name)
			return remedy.Manual(remedy.StartNodes, text, m.Name)
		}
	}
	return remedy.Advice{}
}

// adviceForDown returns the advice for a member that is down. start is the remedy that starts it, which must
// name the member if the problem is about another node.
func (v *View) adviceForDown(m *ring.Member, start remedy.Remedy) remedy.Advice {
	if damaged := v.needingAbsentSources(); damaged != nil {
		keep := remedy.Advise("%v. Do not remove or replace it before %v has repaired its damaged partitions.", start, damaged.Name)
		return keep.Then(recoverWithoutSources())
	}
	// The replacement of a member is automatic if a new node waits for it, so the advice has to mention that.
	isAwaited := v.Queue != nil && len(v.Queue.New) > 0 && slices.Contains(v.Queue.Down, m.Name) && len(v.rejectedJoins()) == 0
	intact := v.State.Intact(UpIn(v.Pool))
	if isAwaited && intact && v.Queue.Why == nil {
		wait := remedy.Manual(remedy.Wait, "wait")
		return remedy.Advise("%v, or %v: %v it in %v.", start, wait, replaces(v.Queue.New), formatDuration(v.Queue.Ends.Sub(v.Now)))
	}
	if v.mayBeRestarting(m.Name) {
		return awaitRestart(start)
	}
	if !intact {
		return remedy.Advise("%v.", start).Then(v.forceAdvice(m.Name))
	}
	forget := remedy.Forget(m.Name)
	if isAwaited {
		return remedy.Advise("%v, or if it is permanently lost, run %v: %v cannot join until then.", start, forget, list(v.Queue.New))
	}
	joining := v.joining()
	if slices.Contains(joining, m.Name) {
		return remedy.Advise("%v, or cancel its join with %v.", start, forget)
	}
	if len(joining) > 0 {
		return remedy.Advise("%v, or run %v: %v cannot finish joining until then.", start, forget, list(joining))
	}
	a := v.Down[m.Storage]
	if a.Forgotten.IsZero() || !v.removalFits(m) {
		return remedy.Advise("%v. If it is permanently lost, start a replacement: %v", start, v.replacement(m.Name))
	}
	return remedy.Advise("%v, or run %v. It will be removed automatically in %v.", start, forget, formatDuration(a.Forgotten.Sub(v.Now)))
}

// replaces names the candidates for replacing a member, followed by the verb.
func replaces(names []string) string {
	if len(names) > 1 {
		return "one of " + list(names) + " replaces"
	}
	return names[0] + " replaces"
}
