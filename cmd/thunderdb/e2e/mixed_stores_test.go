package e2e

import (
	"strings"
	"testing"
)

func TestAdviceOnMixedStoresKeepsKeysThroughAPowerCut(t *testing.T) {
	t.Parallel()
	nodes := newNodes(t, 3)
	first := nodes[0]
	seed := first.ip + ":7946"
	first.args = append(first.args, onDisk(t.TempDir())...)
	first.start()
	awaitReady(t, first)
	bulk(t, first, 300)
	if err := mentions(first.succeed("status"), "start 2 more nodes with --join "+seed+" --data-dir DIR"); err != nil {
		t.Error(err)
	}

	for _, n := range nodes[1:] {
		n.args = append(n.args, "--join", seed)
		n.start()
	}
	awaitMembers(t, nodes, 3)
	const risk = "n2 and n3 use the memory store, unlike n1: a power cut could lose recent writes to 100% of the keys"
	if err := mentions(first.succeed("status", "--wait"), "replicated.\nWarning: "+risk, " disk\n", " memory\n"); err != nil {
		t.Fatal(err)
	}
	nodes[2].awaitLogged(risk)

	for _, n := range nodes[1:] {
		n.args = append(n.args, onDisk(t.TempDir())...)
		n.restartAs(binary)
		n.succeed("status", "--wait")
	}
	if out := first.succeed("status"); strings.Contains(out, "memory store") {
		t.Errorf("the warning remains:\n%s", out)
	}
	for _, n := range nodes {
		n.kill()
	}
	for _, n := range nodes {
		n.start()
	}
	awaitMembers(t, nodes, 3)
	checkBulk(t, nodes, 300)
}
