package health

import (
	"fmt"
	"slices"

	"github.com/thunderdb/thunderdb/internal/vocab/netdiag"
	"github.com/thunderdb/thunderdb/internal/vocab/problemkind"
	"github.com/thunderdb/thunderdb/internal/vocab/remedy"
	"github.com/thunderdb/thunderdb/membership"
)

// This file keeps starts and restarts from looking like failures. It changes the text and the advice of
// a problem, but never its state. Package membership limits how long a restart may take.

// mayBeRestarting reports whether a member that is down has just shut down gracefully, or has not been
// met by this node, which has just started. No advice may remove or replace such a member.
func (v *View) mayBeRestarting(name string) bool {
	gossip := v.Pool.Network()
	_, met := v.Pool.Find(name)
	return slices.Contains(gossip.Stopped, name) || (gossip.Starting && !met)
}

// hasRecentShutdown reports whether some node is shutting down gracefully, or has just done so.
func (v *View) hasRecentShutdown() bool {
	isStopping := func(n membership.Node) bool { return n.Status == membership.Leaving || v.Stats[n.Name].Stopping }
	return len(v.Pool.Network().Stopped) > 0 || slices.ContainsFunc(v.Pool.Nodes(), isStopping)
}

// awaitRestart is the advice for members that may be restarting.
func awaitRestart(start remedy.Remedy) remedy.Advice {
	return remedy.Advise("%v, or %v if a restart is in progress.", start, remedy.Manual(remedy.Wait, "wait"))
}

// isConnecting reports whether this node has just started, and waits for its first answer in gossip.
// It knows nothing about the other members yet.
func (v *View) isConnecting() bool {
	self, _ := v.Pool.Find(v.Self)
	return v.Pool.Network().Starting && self.Status == membership.Joining && len(v.Pool.Nodes()) == 1
}

// connecting replaces the outage of a node for which isConnecting holds.
func (v *View) connecting() Problem {
	p := Problem{
		Kind: problemkind.MemberStarting, State: Down, Node: v.Self,
		What: fmt.Sprintf("%s is starting, and serves no keys until it has contacted the other members", v.Self),
	}
	var others []string
	for _, m := range v.State.Ring.Members() {
		if m.Name != v.Self {
			others = append(others, m.Name)
		}
	}
	if len(others) > 0 {
		p.What += ": " + list(others)
	}
	return p.endedBy(v.startup(v.Self))
}

// isForming reports whether the cluster is new, and has enough running nodes to reach the wanted size.
// Seeds count too, because they disappear from gossip until they have learned of the new cluster.
func (v *View) isForming(wanted int) bool {
	gossip := v.Pool.Network()
	if !gossip.Starting || len(v.State.Ring.Record().Removed) > 0 {
		return false
	}
	running := map[string]bool{} // by gossip address
	for _, seed := range gossip.Seeds {
		if seed.Outcome == netdiag.Answered && seed.Cluster == "" {
			running[seed.Addr] = true
		}
	}
	for _, n := range v.Pool.Nodes() {
		if n.Status == membership.Down || n.Status == membership.Leaving {
			return false
		}
		running[n.Gossip] = true
	}
	return len(running) >= wanted
}
