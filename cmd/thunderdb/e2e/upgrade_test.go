package e2e

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/vocab/feature"
)

// restartAs shuts the node down and starts another program with the same arguments.
func (n *node) restartAs(program string) {
	n.t.Helper()
	if err := n.stop(); err != nil {
		n.t.Fatalf("stop %s: %v", n.name, err)
	}
	n.program = program
	n.start()
}

func (n *node) awaitLogged(text string) {
	n.t.Helper()
	await(n.t, time.Minute, func() error { return mentions(n.logText(), text) })
}

// awaitLevel waits until the node has enabled the feature level of the build under test.
func (n *node) awaitLevel() {
	n.t.Helper()
	n.awaitLogged(fmt.Sprint("feature level enabled: level=", feature.Supported))
}

// awaitConversion waits until the node has converted the data of a release below feature.Floor.
func (n *node) awaitConversion() {
	n.t.Helper()
	n.awaitLogged("feature level enabled")
}

func (n *node) awaitStatusSays(texts ...string) {
	n.t.Helper()
	await(n.t, time.Minute, func() error {
		out, errs, _ := n.try("status")
		return mentions(out+errs, texts...)
	})
}

func mentions(output string, texts ...string) error {
	for _, text := range texts {
		if !strings.Contains(output, text) {
			return fmt.Errorf("%q is missing in: %s", text, output[max(0, len(output)-2000):])
		}
	}
	return nil
}

func TestRollingUpgradeLosesNoWrite(t *testing.T) {
	t.Parallel()
	for _, store := range upgradeStores() {
		t.Run(store.name, func(t *testing.T) {
			t.Parallel()
			nodes := startClusterOf(t, lastRelease(t).program(t), 3, store)
			bulk(t, nodes[0], 2000)
			upgradeUnderLoad(t, nodes)
			checkBulk(t, nodes, 2000)
		})
	}
}

// upgradeUnderLoad upgrades one node and rolls it back. It upgrades all with a hold, rolls one back again, and ends the hold.
func upgradeUnderLoad(t *testing.T, nodes []*node) {
	earlier := nodes[0].program
	collections := writeCollections(t, nodes[0], lastRelease(t))
	queues := startOrders(t, nodes)
	awaitSeveralExecutors(t, nodes)
	writeMarked(t, nodes[0], markedKeys, "0-")
	load := startTraffic(t, seeded(t), true, nodes...)
	pipelined := startPipelines(t, nodes)
	counted, counters := 0, []string{ownedBy(t, nodes[0], "n1"), ownedBy(t, nodes[0], "n2"), ownedBy(t, nodes[0], "n3")}
	roll := func(n *node, program string) {
		n.restartAs(program)
		awaitReady(t, n)
		awaitMembers(t, nodes, 3)
		awaitSentinelsAgree(t, nodes)
		load.more(100)
		queues.more()
		pipelined.more()
		for _, through := range nodes { // read-modify-write between any two versions
			checkMarked(t, through, markedKeys, fmt.Sprint(counted, "-"))
			counted++
			writeMarked(t, through, markedKeys, fmt.Sprint(counted, "-"))
			for _, key := range counters {
				if r := send(http.MethodPatch, through.key(key), `{"add":1}`); strings.TrimSpace(r.body) != fmt.Sprint(counted) {
					t.Fatalf("add to %s through %s: %d %s, want %d", key, through.name, r.status, r.body, counted)
				}
			}
		}
	}
	roll(nodes[0], binary)
	nodes[0].awaitStatusSays("OK")
	roll(nodes[0], earlier)
	for _, n := range nodes {
		n.holdLevel(true)
		roll(n, binary)
	}
	nodes[0].awaitStatusSays(fmt.Sprint("the feature level is held at ", feature.Supported))
	roll(nodes[2], earlier)
	for _, n := range []*node{nodes[2], nodes[0], nodes[1]} {
		n.holdLevel(false)
		roll(n, binary)
	}
	for _, n := range nodes {
		n.awaitLevel()
	}
	awaitSeveralExecutors(t, nodes)
	load.more(100)
	for range 5 { // about three seconds
		queues.more()
	}
	pipelined.check(nodes[2])
	load.check(nodes...)
	checkMarked(t, nodes[0], markedKeys, fmt.Sprint(counted, "-"))
	queues.check(nodes[0])
	checkReads(t, nodes[1], collections)
}
