package e2e

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// The nodes have the flags of docker-compose.yml, and new addresses after a restart of them all, as containers do.
func TestLifecycleIsQuiet(t *testing.T) {
	t.Parallel()
	all := newNodes(t, 8)
	nodes := all[:3]
	fourth := all[3]
	moved := all[4:7]
	copied := all[7]
	for i, n := range all[:4] {
		n.dir = t.TempDir()
		n.deploy(nodes, "compose")
		if i < len(moved) {
			n.args = append(n.args, "--bootstrap")
			moved[i].name = n.name
			moved[i].dir = n.dir
			moved[i].deploy(moved, []string{"compose", "kubernetes"}[i%2])
		}
	}
	stop := func(n *node) {
		if err := n.stop(); err != nil {
			t.Fatalf("stop %s: %v", n.name, err)
		}
	}
	checkQuiet := watchQuiet(t, all[:7]...)

	for _, n := range nodes {
		n.start()
	}
	awaitMembers(t, nodes, 3)
	fourth.start()
	awaitMembers(t, all[:4], 4)

	first := nodes[0]
	stopWhileBusy(t, func() { stop(first) }, busyClient{first.ip + ":8080", exchangeHTTP}, busyClient{first.ip + ":6379", exchangeRedis})
	first.start()
	awaitMembers(t, all[:4], 4)
	fourth.succeed("leave")
	awaitMembers(t, nodes, 3)

	for _, n := range nodes {
		stop(n)
	}
	for _, n := range moved {
		n.start()
		await(t, time.Minute, func() error { return mentions(n.logText(), "joined") })
	}
	awaitMembers(t, moved, 3)
	var logs strings.Builder
	for _, n := range all[:7] {
		logs.WriteString(n.logText())
	}
	checkQuiet(logs.String())
	if !strings.Contains(logs.String(), "node stopped") {
		t.Error("no graceful shutdown was recognized")
	}

	// Outside a container, the store may be a copy.
	stop(moved[0])
	copied.name = first.name
	copied.dir = first.dir
	copied.deploy(moved, "systemd")
	copied.start()
	await(t, time.Minute, func() error { return mentions(copied.logText(), "store has moved") })
	moved[1].awaitStatusSays("the store of n1 has moved")
}

func (n *node) deploy(seeds []*node, deployment string) {
	join := fmt.Sprintf("%s:7946,%s:7946,%s:7946", seeds[0].ip, seeds[1].ip, seeds[2].ip)
	n.args = append(n.args, "--name", n.name, "--store", "disk:"+n.dir, "--redis", n.ip+":6379", "--join", join,
		"--deployment", deployment, "--log-level", "info")
}
