package netdiag

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/dustin/go-humanize/english"

	"github.com/thunderdb/thunderdb/internal/vocab/remedy"
)

// Diagnosis describes faults that probably have one cause.
type Diagnosis struct {
	Kind   Kind
	Node   string        // the node whose network or settings are most likely at fault
	Others []string      // the nodes at the other ends of the links, sorted
	What   string        // a sentence without the final period
	Do     string        // sentences
	Action remedy.Action // the first remedy in Do
}

// Advice returns Do as a remedy.
func (d Diagnosis) Advice() remedy.Advice {
	if d.Action == remedy.AllowTraffic {
		return remedy.Manual(d.Action, d.Do, d.Others...)
	}
	return remedy.Manual(d.Action, d.Do, d.Node)
}

// kinds lists the kinds of fault, those that explain others first.
var kinds = []Kind{PeerAddress, GossipAddress, OneWay, LargePackets, NoUDP}

// Diagnose groups faults by their likely cause, the most serious first. It omits faults that are
// symptoms of others, and kinds that this release does not know.
func Diagnose(faults []Fault) []Diagnosis {
	faults = withoutEchoes(faults)
	var out []Diagnosis
	unreachable := map[string]bool{}
	for _, kind := range kinds {
		left := slices.DeleteFunc(slices.Clone(faults), func(f Fault) bool {
			isSymptom := unreachable[f.To] && kind != LargePackets
			return f.Kind != kind || isSymptom
		})
		slices.SortStableFunc(left, func(a, b Fault) int { return cmp.Or(cmp.Compare(a.To, b.To), cmp.Compare(a.From, b.From)) })
		for len(left) > 0 {
			end := busiestEnd(left)
			group := slices.DeleteFunc(slices.Clone(left), func(f Fault) bool { return !end.has(f) })
			left = slices.DeleteFunc(left, end.has)
			out = append(out, describe(end, group))
			if kind.isOfAddress() {
				unreachable[end.node] = true
			}
		}
	}
	return out
}

// withoutEchoes removes the faults of links whose packets are known to arrive. Their connections fail
// only because nothing comes back.
func withoutEchoes(faults []Fault) []Fault {
	type link struct{ from, to string }
	delivers := map[link]bool{}
	for _, f := range faults {
		if f.Reverse || f.Kind == OneWay {
			delivers[link{from: f.To, to: f.From}] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(faults), func(f Fault) bool {
		return f.Kind == PeerAddress && f.Outcome == Unreachable && !f.Reverse && delivers[link{f.From, f.To}]
	})
}

// isOfAddress reports whether faults of this kind are about an address of their target.
func (k Kind) isOfAddress() bool { return k != LargePackets && k != NoUDP }

// linkEnd is a node as the target or the source of links.
type linkEnd struct {
	node     string
	isSource bool
}

func (e linkEnd) has(f Fault) bool {
	if e.isSource {
		return f.From == e.node
	}
	return f.To == e.node
}

// busiestEnd returns the end that most of the faults share. Of equals, it prefers a target.
func busiestEnd(faults []Fault) linkEnd {
	counts := map[linkEnd]int{}
	var ends []linkEnd
	for _, f := range faults {
		ends = append(ends, linkEnd{node: f.To})
	}
	for _, f := range faults {
		if !f.Kind.isOfAddress() {
			ends = append(ends, linkEnd{node: f.From, isSource: true})
		}
	}
	for _, end := range ends {
		counts[end]++
	}
	return slices.MaxFunc(ends, func(a, b linkEnd) int { return cmp.Compare(counts[a], counts[b]) })
}

// describe returns the diagnosis of faults of one kind that share an end.
func describe(end linkEnd, group []Fault) Diagnosis {
	f := group[0]
	d := Diagnosis{Kind: f.Kind, Node: end.node}
	for _, member := range group {
		other := member.From
		if end.isSource {
			other = member.To
		}
		d.Others = append(d.Others, other)
		f.Reverse = f.Reverse || member.Reverse
		f.Loopback = f.Loopback || member.Loopback
	}
	d.Others = slices.Compact(d.Others)
	from := list(d.Others)
	to := end.node
	if end.isSource {
		from, to = to, from
	}
	switch f.Kind {
	case PeerAddress:
		d.What = fmt.Sprintf("%s is running, but %s cannot connect to it: its peer address %s %s", to, from, f.Addr, f.Outcome.Predicate())
		if f.Reverse {
			d.What += ", so the link works in one direction only"
		}
		d.Action, d.Do = peerRemedy(f, from)
	case GossipAddress:
		d.Action = remedy.AllowTraffic
		d.What = fmt.Sprintf("%s is running, but counts as down for %s: its gossip address %s %s", to, from, f.Addr, f.Outcome.Predicate())
		d.Do = fmt.Sprintf("Allow TCP and UDP from %s to %s in the firewalls. If other nodes reach %s at a different address or port, "+
			"restart it with --advertise or --gossip-advertise.", from, f.Addr, to)
	case OneWay:
		d.Action = remedy.AllowTraffic
		d.What = fmt.Sprintf("%s is running, but the link works in one direction only: its packets arrive at %s, which cannot reach it at %s", to, from, f.Addr)
		d.Do = fmt.Sprintf("Allow traffic from %s to %s in the firewalls and routes. If other nodes reach it at a different address, "+
			"restart it with --advertise.", from, to)
	case LargePackets:
		d.Action = remedy.LowerMTU
		d.What = fmt.Sprintf("large packets from %s to %s are lost, while small ones arrive, so all but the smallest requests fail on that link", from, to)
		d.Do = fmt.Sprintf("Lower the MTU of the network interfaces to what the link of %s carries, or allow ICMP \"fragmentation needed\" messages on it.", end.node)
	case NoUDP:
		d.Action = remedy.AllowUDP
		d.What = fmt.Sprintf("UDP packets from %s do not arrive at %s, so gossip falls back to TCP and is slower", from, to)
		d.Do = fmt.Sprintf("Allow UDP from %s to the gossip port of %s in the firewalls, and publish it as UDP too if that is a container.", from, to)
	}
	return d
}

// peerRemedy says what to do about a fault of the kind PeerAddress.
func peerRemedy(f Fault, from string) (remedy.Action, string) {
	host, port, _ := net.SplitHostPort(f.Addr)
	ip, _ := netip.ParseAddr(host)
	switch {
	case f.Outcome == Silent: // the connection has opened, so loopback is not the cause
		return remedy.CheckNetwork, fmt.Sprintf("Check that %s is not overloaded, and that its link carries full-size packets (MTU).", f.To)
	case f.Outcome == BadCertificate:
		return remedy.RenewCertificate, fmt.Sprintf("Check the --tls-cert of %s and the --tls-ca of %s: a node that was down during a rotation "+
			"still has the old files. New files take effect without a restart.", f.To, from)
	case f.Outcome == NoTLS:
		return remedy.RenewCertificate, fmt.Sprintf("Restart %s with --tls-ca, --tls-cert and --tls-key (docs/operate/security.md).", f.To)
	case f.Loopback:
		return remedy.ChangeSettings, fmt.Sprintf("The --peer listener of %s is on loopback, which other machines cannot reach. Restart it with --peer 0.0.0.0:%s.", f.To, port)
	case ip.IsLoopback():
		return remedy.ChangeSettings, fmt.Sprintf("%s announces a loopback address, which other machines cannot reach. "+
			"Restart it with --peer 0.0.0.0:%s and, if needed, --advertise set to an address that they can.", f.To, port)
	case f.Outcome == Unresolved:
		return remedy.ChangeSettings, fmt.Sprintf("Add %s to the DNS of %s, or restart %s with an IP address in --advertise.", host, from, f.To)
	}
	return remedy.AllowTraffic, fmt.Sprintf("Allow TCP from %s to %s in the firewalls and routes. If other nodes reach %s at a different address or port, "+
		"restart it with --advertise or --peer-advertise.", from, f.Addr, f.To)
}

// list returns names in words, at most maxNamed of them.
func list(names []string) string {
	if len(names) > maxNamed {
		names = append(slices.Clone(names[:maxNamed-1]), fmt.Sprintf("%d others", len(names)-maxNamed+1))
	}
	return english.WordSeries(names, "and")
}

// OtherCluster describes a seed of node that answers for another cluster.
func OtherCluster(node string, seed Seed) (what, do string) {
	what = fmt.Sprintf("the seed %s of %s belongs to another cluster, %s: the two clusters have separate keys and locks", seed, node, seed.Cluster)
	do = fmt.Sprintf("If they are meant to be separate, remove that seed from --join and restart %s. "+
		"Otherwise send all clients to one cluster, copy the keys that it lacks with `thunderdb export` and `thunderdb import`, "+
		"and then restart the other cluster's nodes with empty stores of the same kind (--store), --join and no bootstrap flag.", node)
	return what, do
}
