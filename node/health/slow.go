package health

import (
	"fmt"

	"github.com/thunderdb/thunderdb/internal/vocab/problemkind"
	"github.com/thunderdb/thunderdb/internal/vocab/remedy"
	"github.com/thunderdb/thunderdb/internal/vocab/slowness"
	"github.com/thunderdb/thunderdb/ring"
)

// slowMembers finds the members that are much slower than their peers. A member that does not serve at all
// is reported as absent instead.
func (v *View) slowMembers() (out []Problem) {
	for _, m := range v.State.Ring.Members() {
		verdict := v.Stats[m.Name].Slow
		if verdict == nil || verdict.Probation > 0 || v.lapseOf(&m) != present {
			continue
		}
		effect := "Other members do its work until it recovers, and it remains a replica."
		if v.quorumsNeed(&m) {
			effect = "Some requests wait for it, because their quorums need it."
		}
		out = append(out, Problem{
			Kind: problemkind.MemberSlow, State: Degraded, Node: m.Name, What: verdict.Describe(m.Name),
			Advice: remedy.Advise("%v %v", slownessAdvice(verdict.Cause, m.Name), effect),
		})
	}
	return out
}

// quorumsNeed reports whether more partitions would be unavailable without a member.
func (v *View) quorumsNeed(member *ring.Member) bool {
	without := v.coverage(func(m *ring.Member, partition int) bool {
		return m.Storage == member.Storage || v.isClosed(m, partition)
	})
	return without.Unserved > v.Coverage().Unserved
}

func slownessAdvice(cause slowness.Cause, node string) remedy.Advice {
	switch cause {
	case slowness.CPU:
		return remedy.Manual(remedy.CheckCPU, fmt.Sprintf("Check the CPU limit of %s, and the load and swapping on its machine.", node), node)
	case slowness.Store:
		return checkDisk(node)
	case slowness.Network:
		return remedy.Manual(remedy.CheckNetwork, fmt.Sprintf("Check the network of %s for packet loss and congestion.", node), node)
	}
	return investigate(node)
}

// probations warns of the nodes that are no longer slow, but have not got their work back yet.
func (v *View) probations(nodes []string) (out []Problem) {
	for _, name := range nodes {
		if verdict := v.Stats[name].Slow; verdict != nil && verdict.Probation > 0 {
			out = append(out, Problem{
				Kind: problemkind.RecentlySlow, State: OK, Warning: "slow", Node: name, What: verdict.Describe(name),
				Advice: remedy.Advise("It may be slow again under load, unless the cause is fixed. %v", slownessAdvice(verdict.Cause, name)),
			})
		}
	}
	return out
}
