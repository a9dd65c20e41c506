package monitor

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/internal/base/logthrottle"
	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/vocab/netdiag"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/topology"
)

// The code in links*.go checks that a node can reach the others at the addresses that they announce, and
// finds out why when it cannot.
//
// A check opens a new connection, and exchanges a small and two large messages. Receiving a check
// confirms that the receiver's own address works. Nodes are checked in rotation, so the traffic of a
// node does not grow with the cluster. The findings are for operators: no request is routed by them.

const (
	tick = time.Second
	// rotateEvery is the interval between routine checks, each of the next node.
	rotateEvery = 5 * time.Second
	// smallPool is the number of nodes up to which a new node is checked at once by all others.
	smallPool = 9
	// maxChecks is how many checks run at a time.
	maxChecks = 4
	// maxFaults bounds a report. A node that has more faults is itself the cause.
	maxFaults = 8
)

// LinkConfig connects a LinkChecker to its node.
type LinkConfig struct {
	Pool peer.Pool
	// Client is how to connect to peers. Its Self names this node.
	Client peer.ClientConfig
	Logger hclog.Logger
	// ExpectsMove reports whether a new address is normal for this node. It is called only after a move.
	ExpectsMove func() bool
}

// LinkChecker checks the links from one node to the others. It is safe for concurrent use.
type LinkChecker struct {
	cfg        LinkConfig
	name       string
	logged     logthrottle.Throttle
	loggedMove sync.Once

	mu       sync.Mutex // guards what follows
	links    map[string]*link
	cursor   string    // the node of the latest routine check
	rotated  time.Time // when that began
	loopback bool      // this node's peer listener is bound to loopback
	reached  bool      // another node has checked this one
	answered time.Time // when the latest check began that another node has answered
}

// NewLinkChecker returns a checker that has found nothing yet.
func NewLinkChecker(cfg LinkConfig) *LinkChecker {
	name := cfg.Client.Self.Name
	return &LinkChecker{cfg: cfg, name: name, links: map[string]*link{}, cursor: name}
}

// Run checks links and logs their faults until ctx ends.
func (c *LinkChecker) Run(ctx context.Context) error {
	var checking sync.WaitGroup
	defer checking.Wait()
	for range sleep.Ticks(ctx, tick) {
		for _, p := range c.schedule(c.cfg.Pool.View(), time.Now()) {
			checking.Go(func() { c.finish(p.node, c.check(ctx, p)) })
		}
		c.log()
	}
	return nil
}

// schedule updates the links from a view, and returns the checks to run now.
func (c *LinkChecker) schedule(view *membership.View, now time.Time) (due []plan) {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.links, func(name string, _ *link) bool {
		_, known := view.Find(name)
		return !known
	})
	var idle []*link // in the order of their names
	busy := 0
	for i := range view.Nodes() {
		n := &view.Nodes()[i]
		if n.Name == c.name || n.Peer == "" {
			continue
		}
		l := c.linkTo(n, len(view.Nodes()) <= smallPool)
		l.observe(n, now)
		if l.busy {
			busy++
		} else {
			idle = append(idle, l)
		}
	}
	if len(idle) > 0 && now.Sub(c.rotated) >= rotateEvery {
		next := max(0, slices.IndexFunc(idle, func(l *link) bool { return l.node.Name > c.cursor }))
		idle[next].wanted = true
		c.cursor = idle[next].node.Name
		c.rotated = now
	}
	slices.SortStableFunc(idle, func(a, b *link) int { return a.began.Compare(b.began) })
	for _, l := range idle {
		if busy+len(due) < maxChecks && l.isDue(now) {
			due = append(due, l.begin(now))
		}
	}
	return due
}

// linkTo returns the link to a node. A new process gets a new link, which is checked at once if eager is set.
func (c *LinkChecker) linkTo(n *membership.Node, eager bool) *link {
	l := c.links[n.Name]
	if l == nil || l.node.Boot != n.Boot {
		l = &link{node: *n, wanted: eager}
		c.links[n.Name] = l
	}
	return l
}

// finish records the result of a check.
func (c *LinkChecker) finish(target membership.Node, r result) {
	c.mu.Lock()
	defer c.mu.Unlock()
	l := c.links[target.Name]
	if l == nil || l.node.Boot != target.Boot {
		return
	}
	l.end(r, time.Now())
	if r.outcome == netdiag.Answered && l.began.After(c.answered) {
		c.answered = l.began
	}
}

// Contact reports whether any node has connected to this node's announced peer address, and when
// this node last began a check that another one answered.
func (c *LinkChecker) Contact() (reached bool, answered time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.reached, c.answered
}

// Report returns what this node has found wrong with the network, or nil if nothing is.
func (c *LinkChecker) Report() *netdiag.Report {
	view := c.cfg.Pool.View()
	report := &netdiag.Report{Faults: c.faults(view, time.Now()), Splits: view.Network().Splits}
	if move := view.Network().Move; move != (netdiag.Move{}) && !c.cfg.ExpectsMove() {
		report.Move = move
	}
	report.Faults = report.Faults[:min(len(report.Faults), maxFaults)]
	report.Mismatches = view.Network().Mismatches
	self, _ := view.Find(c.name)
	for _, seed := range view.Network().Seeds {
		foreign := seed.Cluster != "" && !topology.SameLineage(seed.Cluster, self.Cluster)
		// A member that has returned at a new address can be recognized only as a seed.
		hasOtherKey := seed.Outcome == netdiag.OtherKey && len(report.Mismatches) == 0
		isWrong := foreign || hasOtherKey || seed.Outcome.WrongPort()
		if isWrong && len(report.Seeds) < maxFaults {
			report.Seeds = append(report.Seeds, seed)
		}
	}
	if report.IsEmpty() {
		return nil
	}
	return report
}

// faults returns the faults that this node has found itself, sorted by their nodes.
func (c *LinkChecker) faults(view *membership.View, now time.Time) (faults []netdiag.Fault) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, l := range c.links {
		faults = append(faults, l.faults(c.name, view.Network(), now)...)
	}
	slices.SortFunc(faults, func(a, b netdiag.Fault) int {
		return cmp.Or(cmp.Compare(a.To, b.To), cmp.Compare(a.From, b.From), cmp.Compare(a.Kind, b.Kind))
	})
	return faults
}

// log warns of this node's findings, and of those that other nodes have told it about their links to it.
func (c *LinkChecker) log() {
	report := cmp.Or(c.Report(), &netdiag.Report{})
	faults := report.Faults
	c.mu.Lock()
	for _, l := range c.links {
		faults = append(faults, l.told...)
		l.told = nil
	}
	c.mu.Unlock()
	for _, d := range netdiag.Diagnose(faults) {
		if c.logged.Allow(string(d.Kind) + " " + d.Node) {
			c.cfg.Logger.Warn("network fault", "reason", d.What, "advice", d.Do)
		}
	}
	if move := report.Move; move != (netdiag.Move{}) {
		c.loggedMove.Do(func() {
			c.cfg.Logger.Warn("this node's store has moved to a new address, and rejoins its cluster from there",
				"name", c.name, "old_addr", move.From, "addr", move.To, "advice", netdiag.MoveAdvice)
		})
	}
	for _, seed := range report.OtherClusters() {
		if c.logged.Allow("cluster " + seed.Cluster) {
			what, do := netdiag.OtherCluster(c.name, seed)
			c.cfg.Logger.Error("a seed answers for another cluster", "reason", what, "advice", do)
		}
	}
}
