package nodetest

import (
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/vocab/netdiag"
)

// networkFaults are the faults of a node's links or seeds in TestStatusAdviceLeadsToOK. The simulated
// gossip has no packets and no ports, so it only reports the last two, as a real pool does.
var networkFaults = []struct {
	name   string
	inject func(o *operator, node string)
	want   string // in the first problem of every node
}{
	{name: "refuses connections", want: "its peer address n3:1 refuses connections", inject: func(o *operator, node string) {
		o.fromOthers(node, o.c.net.RefuseDials)
	}},
	{name: "one-way link", want: "the link works in one direction only", inject: func(o *operator, node string) {
		o.fromOthers(node, o.c.net.StallDials)
	}},
	{name: "large packets lost", want: "to n3 are lost, while small ones arrive", inject: func(o *operator, node string) {
		o.fromOthers(node, func(from, to string) { o.c.net.LimitPackets(from, to, 1450) })
	}},
	{name: "no UDP", want: "do not arrive at n3", inject: func(o *operator, node string) {
		o.observe(node, netdiag.Gossip{NoUDP: []string{"n1", "n2"}})
	}},
	{name: "wrong seed", want: "the seed n1:8080 of n3 is an HTTP port", inject: func(o *operator, node string) {
		o.observe(node, netdiag.Gossip{Seeds: []netdiag.Seed{{Given: "n1:8080", Outcome: netdiag.HTTPPort}}})
	}},
}

// runNetworkFaults checks that every node names each fault, and that its advice leads to OK.
func runNetworkFaults(t *testing.T) {
	for _, fault := range networkFaults {
		t.Run(fault.name, func(t *testing.T) {
			t.Parallel()
			Bubble(t, func(t *testing.T) {
				o := newOperator(t, 3, Options{Seed: 1, Partitions: 32})
				o.write("before", 64)
				fault.inject(o, "n3")
				o.write("during", 16)
				o.pass(30 * time.Second)
				for _, name := range three {
					problems := o.status(name).Problems
					if len(problems) == 0 || !strings.Contains(problems[0].What, fault.want) {
						t.Errorf("%s reports %+v, want %q first", name, problems, fault.want)
					}
				}
				o.repairAndVerify(0)
				if problems := o.status("n1").Problems; len(problems) > 0 {
					t.Errorf("the problems %+v remain", problems)
				}
			})
		})
	}
}

// fromOthers applies a fault to the links from all other nodes to one.
func (o *operator) fromOthers(node string, apply func(from, to string)) {
	for _, other := range o.c.Live() {
		if other != node {
			apply(other, node)
		}
	}
}

// observe makes a node's pool report something about the network.
func (o *operator) observe(node string, network netdiag.Gossip) {
	p := o.c.life(node).pool
	p.g.mu.Lock()
	defer p.g.mu.Unlock()
	p.network = network
	p.publish(time.Now())
}

// allowConnections follows the advice to open a firewall, which names the sources and the target.
func (o *operator) allowConnections(a advice) bool {
	o.c.net.sim.AllowDials(a.Nodes(), a.problem.Node)
	return true
}

// lowerMTU follows the advice to lower the MTU on the link of a node.
func (o *operator) lowerMTU(a advice) bool {
	o.fromOthers(a.Nodes()[0], func(from, to string) { o.c.net.LimitPackets(from, to, 0) })
	return true
}

// fixGossip follows advice about the UDP port or the seeds of the node that a problem is about.
func (o *operator) fixGossip(a advice) bool {
	for _, name := range a.Nodes() {
		o.observe(name, netdiag.Gossip{})
	}
	return len(a.Nodes()) > 0
}
