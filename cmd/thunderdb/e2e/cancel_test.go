package e2e

import (
	"strings"
	"testing"
)

func TestCancelledJoinKeepsAllWrites(t *testing.T) {
	t.Parallel()
	nodes := durable(t, 4)
	members := nodes[:3]
	for _, n := range members {
		n.start()
	}
	awaitMembers(t, members, 3)
	members[0].awaitLevel()
	bulk(t, members[0], 5000)
	if _, errs, code := members[0].try("cancel"); code != 1 || !strings.Contains(errs, "none is in progress") {
		t.Errorf("cancel without a rebalance: exit code %d, %s", code, errs)
	}

	joiner := nodes[3]
	joiner.args = append(joiner.args, "--transfer-rate", "1KiB")
	load := startTraffic(t, seeded(t), false, members...)
	joiner.start()
	awaitMoving(t, members[0])
	if out, errs, code := members[0].try("cancel"); code != 0 || !strings.Contains(out, "n4 does not join, and exits") {
		t.Fatalf("cancel: exit code %d, %s%s", code, out, errs)
	}
	joiner.awaitLogged("this node has left the cluster")
	awaitMembers(t, members, 3)
	load.more(100)
	load.check(members...)
	checkBulk(t, members, 5000)
}
