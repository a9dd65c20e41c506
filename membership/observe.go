package membership

import (
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/thunderdb/thunderdb/internal/vocab/netdiag"
)

// This file turns the pool's contacts into the diagnosis that [View.Network] returns.

// observe collects the network diagnostics for the next view, which will contain the given nodes.
func (p *Pool) observe(nodes []Node, cluster string) netdiag.Gossip {
	var out netdiag.Gossip
	out.NoUDP, out.OneWay = p.table.packetFaults(&p.cfg.Timing)
	out.Splits = p.splits.current(nodes, time.Now().Add(-p.cfg.Timing.Dead))
	out.Move = p.recentMove(cluster, time.Now())
	out.Starting = p.isStarting()
	relevant := map[string]bool{}
	present := map[string]bool{}
	for _, n := range nodes {
		relevant[n.Gossip] = true
		present[n.Gossip] = n.Status != Down
		if outcome := p.dialOutcome(&n); outcome.Failed() {
			out.Failed = append(out.Failed, netdiag.FailedDial{Node: n.Name, Outcome: outcome})
		}
	}
	slices.SortFunc(out.Failed, func(a, b netdiag.FailedDial) int { return strings.Compare(a.Node, b.Node) })
	for _, seed := range p.table.resolvedSeeds() {
		relevant[seed.Addr] = true
		switch {
		case seed.Addr == "":
		case present[seed.Addr] && cluster != "": // A seed that is up is no longer dialed.
			seed.Outcome = netdiag.Answered
		case seed.Addr == p.Addr():
			seed.Outcome = netdiag.Answered
		default:
			last := p.net.contacts.get(seed.Addr)
			seed.Outcome = last.outcome
			if cluster != "" && last.stamp.member && !SameCluster(last.stamp.cluster, cluster) {
				seed.Cluster = last.stamp.cluster
			}
		}
		out.Seeds = append(out.Seeds, seed)
	}
	absent, _ := p.table.addresses()
	for _, addr := range absent {
		relevant[addr] = true
	}
	p.net.contacts.retain(relevant)
	return out
}

// mismatches returns the missing nodes whose addresses answered with a different gossip key or protocol
// version, sorted by name.
func (p *Pool) mismatches(incompatible []Incompatible) []netdiag.Mismatch {
	var out []netdiag.Mismatch
	for _, n := range p.table.missing() {
		switch {
		case slices.ContainsFunc(incompatible, func(i Incompatible) bool { return i.Addr == n.Gossip }):
			out = append(out, netdiag.Mismatch{Node: n.Name, Outcome: netdiag.OtherVersion})
		case p.net.contacts.get(n.Gossip).outcome == netdiag.OtherKey:
			out = append(out, netdiag.Mismatch{Node: n.Name, Outcome: netdiag.OtherKey})
		}
	}
	slices.SortFunc(out, func(a, b netdiag.Mismatch) int { return strings.Compare(a.Node, b.Node) })
	return out
}

// dialOutcome returns how the latest connection to a node's gossip address ended.
func (p *Pool) dialOutcome(n *Node) netdiag.Outcome {
	if n.Name == p.cfg.Name {
		return netdiag.Answered
	}
	if n.Gossip == p.Addr() {
		return netdiag.OtherNode
	}
	last := p.net.contacts.get(n.Gossip)
	if last.outcome == netdiag.Answered && last.stamp.boot != n.Boot {
		return netdiag.OtherNode
	}
	return last.outcome
}

// describeSeeds returns a diagnostic entry for each seed address, and for each seed that does not resolve.
// addrs[i] holds the addresses of Config.Seeds[i].
func (p *Pool) describeSeeds(addrs [][]string) []netdiag.Seed {
	var out []netdiag.Seed
	for i, given := range p.cfg.Seeds {
		if len(addrs[i]) == 0 {
			out = append(out, netdiag.Seed{Given: given, Outcome: netdiag.Unresolved})
		}
		for _, addr := range slices.Sorted(slices.Values(p.ofOwnFamily(addrs[i]))) {
			out = append(out, netdiag.Seed{Given: given, Addr: addr, Listed: isDNSName(given)})
		}
	}
	return out
}

// isDNSName reports whether a seed's host is a name other than localhost, so that its addresses can change.
func isDNSName(seed string) bool {
	host, _, _ := splitSeed(seed)
	_, err := netip.ParseAddr(host)
	return err != nil && !strings.EqualFold(host, "localhost")
}

// logWrongSeeds warns about seeds that point to the wrong port. The mistake could otherwise go unnoticed until
// the working seeds are down.
func (p *Pool) logWrongSeeds(old, next *View) {
	for _, seed := range next.network.Seeds {
		if seed.Outcome.WrongPort() && !slices.Contains(old.network.Seeds, seed) && p.logged.Allow("seed "+seed.Addr) {
			p.log.Warn("a seed cannot be used", "seed", seed.String(), "reason", "it "+seed.Outcome.Predicate(), "advice", seed.Remedy())
		}
	}
}
