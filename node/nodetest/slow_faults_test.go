package nodetest

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/vocab/problemkind"
	"github.com/thunderdb/thunderdb/node/health"
)

// slowWithin is how soon a slow node must have lost its work.
const slowWithin = 15 * time.Second

// slowFault makes one node slow until the function that inject returns is called.
type slowFault struct {
	name   string
	part   string // It is what status must advise to check.
	inject func(c *Cluster, node string) (end func())
}

var (
	slowDisk   = slowFault{"slow disk", "disk", func(c *Cluster, node string) func() { return c.delayStore(node, 400*time.Millisecond) }}
	packetLoss = slowFault{"packet loss", "network", func(c *Cluster, node string) func() {
		return c.setLinks(node, Transit{Delay: c.opts.Transit.Delay, Loss: 0.05})
	}}
	addedLatency = slowFault{"added latency", "network", func(c *Cluster, node string) func() {
		return c.setLinks(node, Transit{Delay: 100 * time.Millisecond})
	}}
	// A simulated pause stops only a node's packets, and not its timers.
	shortPauses = slowFault{"short pauses", "network", (*Cluster).throttle}

	slowFaults = []slowFault{slowDisk, packetLoss, addedLatency, shortPauses}
)

func (c *Cluster) delayStore(node string, delay time.Duration) (end func()) {
	store := c.life(node).store
	set := func(delay time.Duration) {
		c.event("fault: writes to the store of %s take %v longer", node, delay)
		store.saveDelay.Store(int64(delay))
		store.applyTime.Store(int64(delay))
	}
	set(delay)
	return func() { set(0) }
}

// setLinks changes both directions between a node and all others that run.
func (c *Cluster) setLinks(node string, transit Transit) (end func()) {
	others := slices.DeleteFunc(c.Live(), func(name string) bool { return name == node })
	set := func(transit Transit) {
		for _, other := range others {
			c.net.Transit(node, other, transit)
			c.net.Transit(other, node, transit)
		}
	}
	set(transit)
	return func() { set(*c.opts.Transit) }
}

// throttle lets a node run for 100 ms in every 350. The simulated gossip would miss shorter turns.
func (c *Cluster) throttle(node string) (end func()) {
	ctx, cancel := context.WithCancel(c.t.Context())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for sleep.For(ctx, 100*time.Millisecond) {
			c.net.Pause(node)
			sleep.For(ctx, 250*time.Millisecond)
			c.net.Resume(node)
		}
	}()
	return func() {
		cancel()
		<-ended
	}
}

// slowNodes returns the members that ask the others to do their work.
func (c *Cluster) slowNodes() []string {
	return slices.DeleteFunc(c.Members(), func(name string) bool { return !c.Node(name).Slow() })
}

// slowPart is the disk or the network of a node.
type slowPart struct{ node, part string }

// slowDown injects a fault that the operator ends if status names the right node and part.
func (o *operator) slowDown(node string, fault slowFault) {
	if o.slowed == nil {
		o.slowed = map[slowPart]func(){}
	}
	o.slowed[slowPart{node, fault.part}] = fault.inject(o.c.Cluster, node)
}

// checkSlowPart follows the advice to check a disk or a network. The fault may have ended seconds ago.
func (o *operator) checkSlowPart(a advice, part string) bool {
	isSlow := func(p health.Problem) bool {
		return p.Kind == problemkind.MemberSlow && p.Advice.Has(a.Action, a.Nodes()...)
	}
	onProbation := a.problem.Kind == problemkind.RecentlySlow
	if !onProbation && !slices.ContainsFunc(a.all, isSlow) { // An outage may have borrowed the advice.
		return false
	}
	advised := slowPart{node: a.Nodes()[0], part: part}
	if end := o.slowed[advised]; end != nil {
		end()
		delete(o.slowed, advised)
	}
	return true
}

// runSlowFaults checks that every node names a slow one, and that its advice leads to OK, even if
// another node then fails.
func runSlowFaults(t *testing.T) {
	for i, fault := range slowFaults {
		second := nodeFaults[i%len(nodeFaults)]
		t.Run(fmt.Sprint(fault.name, " and then ", second.name), func(t *testing.T) {
			t.Parallel()
			needSlowStores(t)
			Bubble(t, func(t *testing.T) {
				o := newOperator(t, 3+i, Options{Seed: 1, Partitions: 32})
				o.write("before", 64)
				o.pass(3 * time.Second) // The nodes learn their usual round trips.
				o.slowDown("n3", fault)
				load := o.c.Load(LoadOptions{Writers: 2, Readers: 1, Every: 100 * time.Millisecond})
				o.pass(slowWithin)
				stopLoad(t, load)
				for _, name := range o.c.others("n3") {
					st := o.status(name)
					if st.State != health.Degraded || !strings.HasPrefix(st.Problems[0].What, "n3 is slow: ") {
						t.Errorf("%s reports %+v, want that n3 is slow first", name, st.Problems)
					}
				}
				second.inject(o, "n2")
				o.repairAndVerify(1)
				if len(o.slowed) > 0 {
					t.Error("status is OK, but n3 is still slow")
				}
			})
		})
	}
}

// The warning of a probation can be the headline of a cluster that has not settled yet.
func TestOperatorFollowsTheAdviceOfAProbation(t *testing.T) {
	t.Parallel()
	needSlowStores(t)
	Bubble(t, func(t *testing.T) {
		o := newOperator(t, 3, Options{})
		o.pass(3 * time.Second) // The nodes learn their usual round trips.
		end := addedLatency.inject(o.c.Cluster, "n3")
		o.pass(slowWithin)
		end()
		o.pass(14 * time.Second) // The probation lasts from about 9 to 19 s after the fault.
		problems := o.status("n1").Problems
		if len(problems) == 0 || problems[0].Kind != problemkind.RecentlySlow {
			t.Fatalf("n1 reports %+v, want that n3 is on probation", problems)
		}
		o.follow("n1", problems)
		o.mustRecover()
	})
}

const slowNodeFault = "slow node"

// slowNode slows down the victim in one of the ways of slowFaults.
func (n *nemesis) slowNode(victim string) repair {
	return repair{do: oneOf(n.dice, slowFaults...).inject(n.Cluster, victim)}
}

// slowNodeBeforeLoad slows down a node in advance, because a verdict takes longer than most runs. The load then
// sees the verdict begin, or hold for a slow node, or hold wrongly for a healthy one, or end.
func (n *nemesis) slowNodeBeforeLoad() {
	if !slices.Contains(n.plan.faults, slowNodeFault) {
		return
	}
	n.operator.pass(2 * time.Second) // The nodes learn their usual round trips.
	victim := oneOf(n.dice, n.Live()...)
	slowed := n.slowNode(victim)
	if n.dice.IntN(2) == 0 {
		n.operator.pass(4*time.Second + within(n.dice, 4*time.Second))
		n.active = append(n.active, &activeFault{repair: slowed, victims: []string{victim}, until: time.Now().Add(n.plan.duration)})
		return
	}
	n.operator.pass(8 * time.Second)
	slowed.do()
	n.operator.pass(oneOf(n.dice, 0, 15*time.Second, 17*time.Second))
}
