package e2e

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
)

// rollback takes a cluster to this build with its feature level held, back to the last release, and forward again.
type rollback struct {
	t     *testing.T
	nodes []*node
	// crash kills all nodes at once at each change of version. Otherwise they restart one at a time.
	crash bool

	rounds    int // It counts the calls of write.
	orders    *orders
	pipelines *pipelines
}

func TestHeldUpgradeOfOneNodeRollsBackAfterACrash(t *testing.T) {
	t.Parallel()
	r := rollback{t: t, nodes: startLastRelease(t, 1), crash: true}
	r.run()
}

func TestLastReleaseOpensTheStoresOfThisBuild(t *testing.T) {
	t.Parallel()
	for _, store := range backings()[1:] {
		t.Run(store.name, func(t *testing.T) {
			t.Parallel()
			last := lastRelease(t)
			nodes := startClusterOf(t, last.program(t), 3, store)
			for _, n := range nodes {
				n.holdLevel(true)
				n.restartAs(binary)
				awaitMembers(t, nodes, 3)
			}
			reads := writeData(t, nodes[0], last)
			stopAll(t, nodes...)
			for _, n := range nodes {
				n.program = last.program(t)
				n.start()
			}
			awaitMembers(t, nodes, 3)
			checkData(t, nodes[1], reads)
		})
	}
}

// holdLevel sets the variable for the node's later starts, whichever release it runs.
func (n *node) holdLevel(hold bool) {
	n.env = append(slices.Clip(n.env), fmt.Sprint("THUNDERDB_HOLD_FEATURE_LEVEL=", hold)) // The last value counts.
}

func (r *rollback) run() {
	first := r.nodes[0]
	earlier := first.program
	r.orders = startOrders(r.t, r.nodes)
	r.pipelines = startPipelines(r.t, r.nodes)
	r.orders.more()
	r.write()

	r.switchTo(binary, true)
	r.checkHeld()
	reads := writeData(r.t, first, lastRelease(r.t))

	r.switchTo(earlier, true)
	checkData(r.t, first, reads)

	r.switchTo(binary, true)
	r.checkHeld()

	r.switchTo(binary, false)
	if r.crash {
		r.switchTo(binary, false) // Claims are waiting in the stores now.
	}
	checkData(r.t, first, reads)
	r.orders.check(first)
	r.pipelines.check(first)
	if out, errs, code := first.try("status", "--wait", "--timeout", "3m"); code != 0 || strings.Contains(out, "is held") || strings.Contains(out, "damage") {
		r.t.Errorf("after the hold, status exits with %d:\n%s%s", code, out, errs)
	}
}

// switchTo restarts all nodes with a program, and then checks and extends the data.
func (r *rollback) switchTo(program string, hold bool) {
	for _, n := range r.nodes {
		n.holdLevel(hold)
		if r.crash {
			n.kill()
		}
	}
	for _, n := range r.nodes {
		if r.crash {
			n.program = program
			n.start()
			continue
		}
		n.restartAs(program)
		awaitReady(r.t, n)
		awaitMembers(r.t, r.nodes, len(r.nodes))
	}
	awaitMembers(r.t, r.nodes, len(r.nodes))
	for _, n := range r.nodes {
		if !hold {
			n.awaitLevel()
		}
	}
	r.orders.more() // This shows that the executors run.
	r.pipelines.more()
	checkMarked(r.t, r.nodes[0], markedKeys, fmt.Sprint(r.rounds, "-"))
	r.write()
}

// write changes plain keys, a counter, and two keys at once.
func (r *rollback) write() {
	r.rounds++
	n := r.nodes[r.rounds%len(r.nodes)]
	writeMarked(r.t, n, markedKeys, fmt.Sprint(r.rounds, "-"))
	if got := send(http.MethodPatch, n.key("rounds"), `{"add":1}`); strings.TrimSpace(got.body) != fmt.Sprint(r.rounds) {
		r.t.Fatalf("the counter is %d %s, want %d", got.status, got.body, r.rounds)
	}
	c := redisOf(r.t, n, 0)
	if got := fmt.Sprint(doRedis(r.t, c, "MGET", "left", "right")); r.rounds > 1 && got != fmt.Sprintf("[%d %[1]d]", r.rounds-1) {
		r.t.Fatalf("MGET returns %s in round %d", got, r.rounds)
	}
	doRedis(r.t, c, "MSET", "left", r.rounds, "right", r.rounds)
}

// checkHeld requires that the operator learns of the hold, and how to end it.
func (r *rollback) checkHeld() {
	r.nodes[0].awaitStatusSays("the feature level is held at ", "without THUNDERDB_HOLD_FEATURE_LEVEL")
}
