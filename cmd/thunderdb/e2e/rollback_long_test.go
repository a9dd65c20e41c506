//go:build long

package e2e

import (
	"fmt"
	"testing"

	"github.com/thunderdb/thunderdb/internal/vocab/feature"
)

func TestHeldUpgradeRollsBackToEachRelease(t *testing.T) {
	t.Parallel()
	for _, from := range releases[1:] {
		run := func(name string, crash bool, start func(*testing.T) []*node) {
			t.Run(from.commit+"/"+name, func(t *testing.T) {
				t.Parallel()
				r := rollback{t: t, from: from, nodes: start(t), crash: crash}
				r.run()
			})
		}
		run("single", false, from.startAlone)
		run("single-crash", true, from.startAlone)
		for _, store := range backings() {
			start := func(t *testing.T) []*node { return from.start(t, store) }
			if store.name != "memcached" { // It has no large collections.
				run(store.name, false, start)
			}
			if store.name == "disk" {
				run("disk-crash", true, start)
			}
		}
	}
}

func TestHeldNewClusterHasAllFeatures(t *testing.T) {
	t.Parallel()
	nodes := newNodes(t, 3)
	for _, n := range nodes {
		n.args = append(n.args, "--hold-feature-level", "--bootstrap-expect", "3", "--join", nodes[0].ip+":7946")
		n.start()
	}
	for _, n := range nodes {
		n.awaitLevel()
	}
	nodes[0].awaitStatusSays(fmt.Sprint("held at ", feature.Supported), "no feature is disabled")
}

func TestHeldNodeKeepsNewerReleasesAtItsLevel(t *testing.T) {
	t.Parallel()
	nodes := lastWithoutLayouts.start(t, backings()[1])
	nodes[0].holdLevel(true)
	for i, program := range []string{binary, binary, releases[len(releases)-1].program(t)} {
		nodes[i].restartAs(program)
		awaitMembers(t, nodes, 3)
	}
	bulk(t, nodes[2], 2000)
	nodes[1].awaitStatusSays("held at 2", "restart n1 without")
	for _, n := range nodes {
		n.restartAs(lastWithoutLayouts.program(t))
		awaitMembers(t, nodes, 3)
	}
	checkBulk(t, nodes, 2000)
}
