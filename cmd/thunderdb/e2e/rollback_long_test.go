//go:build long

package e2e

import (
	"fmt"
	"testing"

	"github.com/thunderdb/thunderdb/internal/vocab/feature"
)

func TestHeldUpgradeRollsBack(t *testing.T) {
	t.Parallel()
	run := func(name string, count int, store backing, crash bool) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := rollback{t: t, nodes: startClusterOf(t, lastRelease(t).program(t), count, store), crash: crash}
			r.run()
		})
	}
	disk := backings()[1]
	run("single", 1, disk, false)
	run("disk-crash", 3, disk, true)
	for _, store := range backings() {
		if store.name != "memcached" { // It has no large collections.
			run(store.name, 3, store, false)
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
