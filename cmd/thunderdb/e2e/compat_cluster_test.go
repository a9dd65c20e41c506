package e2e

import (
	"cmp"
	"slices"
	"strconv"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn/format"
)

// compatPatience limits each wait. It only keeps a broken build from hanging the test.
const compatPatience = 2 * time.Minute

// compatBuild runs rows on one binary in one column. It starts its cluster on demand.
type compatBuild struct {
	t       *testing.T
	column  *compatColumn
	program string
	cluster *compatCluster
}

// run runs each row once, on new keys.
func (b *compatBuild) run(rows []*compatRow) rowResults {
	return b.runAtOnce(rows, max(1, b.column.concurrency))
}

// rerun runs rows one at a time, so that they do not delay each other.
func (b *compatBuild) rerun(rows []*compatRow) rowResults { return b.runAtOnce(rows, 1) }

func (b *compatBuild) runAtOnce(rows []*compatRow, concurrency int) rowResults {
	results := rowResults{}
	if len(rows) == 0 {
		return results
	}
	if b.cluster == nil {
		b.cluster = startCompatCluster(b)
	}
	var runs []*rowRun
	for _, r := range rows {
		runs = append(runs, newRowRun(b.cluster, r))
	}
	var err error
	switch {
	case b.column.events != nil:
		b.cluster.runAroundEvents(runs)
		b.stop() // The events cannot be undone.
	case b.column.during != "":
		err = b.cluster.during(b.column.during, func() { forEachRun(runs, concurrency, (*rowRun).whole) })
	default:
		forEachRun(runs, concurrency, (*rowRun).whole)
	}
	for _, r := range runs {
		results[r.row] = rowResult{transcript: r.transcript.String(), err: cmp.Or(r.err, err), took: r.took}
	}
	return results
}

func (b *compatBuild) stop() {
	if b.cluster != nil {
		b.cluster.stop()
		b.cluster = nil
	}
}

// compatCluster is a cluster of one build in the condition of one column.
type compatCluster struct {
	t     *testing.T
	build *compatBuild
	ring  *client.Ring
	// The victims are the nodes that the column kills or slows down. Clients connect to the others.
	nodes, victims, others []*node
	// endFault, if set, stops a fault that is injected continuously.
	endFault func()
	runs     int
}

func startCompatCluster(b *compatBuild) *compatCluster {
	t := b.t
	column := b.column
	c := &compatCluster{t: t, build: b, nodes: newNodes(t, cmp.Or(column.nodes, 3))}
	replicas := cmp.Or(column.replicas, min(3, len(c.nodes)))
	for i, n := range c.nodes {
		n.program = b.program
		n.args = append(n.args, "--redis", n.ip+":6379", "--replicas", strconv.Itoa(replicas), "--log-level", "info")
		n.args = append(n.args, column.flags...)
		if i > 0 {
			n.args = append(n.args, "--join", c.nodes[0].ip+":7946")
		}
		if column.store != nil {
			n.args = append(n.args, column.store(t)...)
		}
		if column.heap != "" {
			n.inside = []string{"env", "GOMEMLIMIT=" + column.heap}
		}
		if column.distant {
			c.delayPeers(n)
		}
		n.start()
	}
	t.Cleanup(c.stop)
	awaitMembers(t, c.nodes, len(c.nodes))
	for _, n := range c.nodes {
		n.awaitLogged("feature level enabled")
	}
	await(t, compatPatience, func() (err error) {
		c.ring, err = connect(t, c.nodes[0]).Ring(t.Context())
		return err
	})
	if c.ring.Replicas != replicas {
		t.Fatalf("the ring has %d replicas, want %d", c.ring.Replicas, replicas)
	}
	c.chooseVictims()
	c.require("MULTI | GET $a | GET $b | EXEC") // This starts an executor.
	for _, prepare := range column.prepare {
		prepare(c)
	}
	return c
}

func (c *compatCluster) stop() {
	if c.endFault != nil {
		c.endFault()
	}
	for _, n := range c.nodes {
		n.kill()
	}
}

// chooseVictims picks nodes by their role, because builds can place the same key on different nodes.
func (c *compatCluster) chooseVictims() {
	ranked := c.replicasOf(format.HeadKey(0))
	for _, n := range c.nodes {
		if !slices.Contains(ranked, n) {
			ranked = append(ranked, n)
		}
	}
	for rank, n := range ranked {
		if slices.Contains(c.build.column.victims, rank) {
			c.victims = append(c.victims, n)
		} else {
			c.others = append(c.others, n)
		}
	}
	slices.Reverse(c.others) // Requests then have to travel to their executor.
}

func (c *compatCluster) replicasOf(key []byte) (replicas []*node) {
	for _, member := range c.ring.Table[kv.Partition(key, c.ring.Partitions)] {
		i := slices.IndexFunc(c.nodes, func(n *node) bool { return n.name == c.ring.Members[member].Name })
		replicas = append(replicas, c.nodes[i])
	}
	return replicas
}

// availableKey adds a suffix to name, so that the key keeps its quorum without the victims. If only one node
// is left, that owns the key instead.
func (c *compatCluster) availableKey(name string) string {
	for suffix := 100; ; suffix++ {
		key := name + "__" + strconv.Itoa(suffix)
		replicas := c.replicasOf([]byte(key))
		if len(c.others) == 1 && replicas[0] == c.others[0] {
			return key
		}
		total := len(replicas)
		left := slices.DeleteFunc(replicas, func(n *node) bool { return slices.Contains(c.victims, n) })
		if 2*len(left) > total {
			return key
		}
	}
}

// forEachRun calls do for every run. Rows that must be alone come last.
func forEachRun(runs []*rowRun, concurrency int, do func(*rowRun)) {
	var group errgroup.Group
	group.SetLimit(concurrency)
	for _, r := range runs {
		if !r.row.is(aloneRow) {
			group.Go(func() error {
				do(r)
				return nil
			})
		}
	}
	group.Wait()
	for _, r := range runs {
		if r.row.is(aloneRow) {
			do(r)
		}
	}
}

// runAroundEvents runs the first part of each row, and its second part after each of the column's events.
func (c *compatCluster) runAroundEvents(runs []*rowRun) {
	concurrency := max(1, c.build.column.concurrency)
	forEachRun(runs, concurrency, func(r *rowRun) { r.play(r.before) })
	for _, event := range c.build.column.events {
		event(c)
		forEachRun(runs, concurrency, func(r *rowRun) { r.play(r.after) })
	}
}

// try runs a script that prepares or verifies a condition. Its keys stay.
func (c *compatCluster) try(script string) error {
	r := newRowRun(c, &compatRow{script: script})
	r.play(r.before)
	return r.err
}

// require repeats a script until it succeeds.
func (c *compatCluster) require(script string) {
	c.t.Helper()
	awaitEvery(c.t, statusInterval, compatPatience, func() error { return c.try(script) })
}
