package e2e

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/vocab/feature"
)

// rollback takes a cluster to this build with its feature level held, back to its release, and forward again.
type rollback struct {
	t     *testing.T
	from  *release
	nodes []*node
	// crash kills all nodes at once at each change of version. Otherwise they restart one at a time.
	crash bool

	rounds int     // It counts the calls of write.
	orders *orders // It is nil if the release has no transactions.
}

func TestHeldUpgradeOfOneNodeRollsBackAfterACrash(t *testing.T) {
	t.Parallel()
	r := rollback{t: t, from: lastWithoutLayouts, nodes: lastWithoutLayouts.startAlone(t), crash: true}
	r.run()
}

// startAlone starts a single disk node of the release.
func (r *release) startAlone(t *testing.T) []*node {
	t.Helper()
	nodes := newNodes(t, 1)
	n := nodes[0]
	n.program = r.program(t)
	n.args = append(n.args, "--store", "disk:"+t.TempDir(), "--redis", n.ip+":6379")
	n.start()
	t.Cleanup(n.kill) // This runs before the store is deleted.
	awaitMembers(t, nodes, 1)
	return nodes
}

// holdLevel sets the variable for the node's later starts, whichever release it runs.
func (n *node) holdLevel(hold bool) {
	n.inside = []string{"env", fmt.Sprint("THUNDERDB_HOLD_FEATURE_LEVEL=", hold)}
}

func (r *rollback) run() {
	first := r.nodes[0]
	if r.from.has(feature.Transactions) {
		r.orders = startOrders(r.t, r.nodes)
	}
	r.awaitOrders()
	r.write()

	r.switchTo(binary, true)
	r.checkHeld()
	checkSamples := writeSamples(r.t, first, r.from)

	r.switchTo(r.from.program(r.t), true)
	checkSamples(first)

	r.switchTo(binary, true)
	r.checkHeld()

	r.switchTo(binary, false)
	checkSamples(first)
	if r.orders != nil {
		r.orders.check(first)
	}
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
	r.awaitOrders()
	checkMarked(r.t, r.nodes[0], markedKeys, fmt.Sprint(r.rounds, "-"))
	r.write()
}

// awaitOrders waits until more transactions have committed, which shows that the executors run.
func (r *rollback) awaitOrders() {
	if r.orders != nil {
		r.orders.more()
	}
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

// checkHeld requires that what the release cannot read is refused, and that the operator learns why.
func (r *rollback) checkHeld() {
	const remedy = "without THUNDERDB_HOLD_FEATURE_LEVEL"
	n := r.nodes[0]
	n.awaitStatusSays(fmt.Sprint("the feature level is held at ", r.from.level), remedy)
	if !r.from.has(feature.Layouts) {
		await(r.t, time.Minute, func() error {
			_, errs, _ := n.try("layout", "grouped", "--yes")
			return mentions(errs, remedy)
		})
	}
	if !r.from.has(feature.Geo) {
		err := redisOf(r.t, n, 0).Do(r.t.Context(), "GEOADD", "held", 1, 1, "place").Err()
		if err := mentions(fmt.Sprint(err), remedy); err != nil {
			r.t.Error(err)
		}
	}
}
