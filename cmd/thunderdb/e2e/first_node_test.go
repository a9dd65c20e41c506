package e2e

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
)

// These scenarios of TestRealNetworks have a first node without seeds.

func partitionHidesTheCall(t *testing.T) {
	s := newSite(t, 2)
	h1, h2 := s.hosts[0], s.hosts[1]
	h1.serve("--replicas", "1")
	h2.serve("--join", h1.ip)
	h2.sh("thunderdb status --wait --timeout 2m && thunderdb put old kept")
	if err := h1.node.stop(); err != nil {
		t.Fatal(err)
	}
	h1.drop("ip saddr " + h2.ip)
	h1.node.start()
	h1.awaitHeadline("OK")
	h1.sh("thunderdb put new kept")
	h1.dropNothing()

	// Each node has the last copy of a key.
	for _, h := range s.hosts {
		h.awaitHeadline("DEGRADED: the cluster is split: h1 restarted empty", "thunderdb export")
		h.awaitText("curl -s localhost:8080/metrics", "\nthunderdb_foreign_seeds 1\n")
		if err := h.node.cmd.Process.Signal(syscall.SIGTERM); err != nil {
			t.Fatal(err)
		}
		h.awaitLog("shutdown delayed: the other cluster lacks this node's data")
	}

	// Following the advice ends the split, so that h2 can drain.
	h1.sh("thunderdb export >keys.ndjson && thunderdb import --addr %s:8080 keys.ndjson", h2.ip)
	h1.node.kill()
	h1.serve("--join", h2.ip)
	h2.awaitLog("drained and left the cluster")
	h1.wantKey("old", "kept")
	h1.wantKey("new", "kept")
}

// The first node gets a call, but cannot reach the caller.
func clusterIsLostAfterItsCall(t *testing.T) {
	s := newSite(t, 2)
	h1, h2 := s.hosts[0], s.hosts[1]
	h1.serve()
	h2.serve("--join", h1.ip)
	h2.awaitText("thunderdb status", "only 2 members")
	h1.node.kill()
	h2.drop("ip saddr " + h1.ip + " th dport { 7946, 7947 }")
	h1.drop("meta length gt 300") // A call is smaller than that, and the state of two nodes is larger.
	h1.node.start()
	h1.awaitLog("rejoining the cluster that expects this node")
	h1.drop("ip saddr " + h2.ip)
	h1.awaitLog("the members of the cluster to join are unreachable")
	h1.awaitHeadline("DOWN", "the cluster that expects this node is unreachable; missing: "+h2.name)

	// Once the other member has lost its data too, they start afresh.
	h2.node.kill()
	h1.dropNothing()
	h2.dropNothing()
	h2.node.start()
	h2.awaitText("thunderdb status", "only 2 members")
}

func joinWithOneFlag(t *testing.T) {
	h := newHost(t, "laptop")
	const join = "serve --join 127.0.0.1:7946 "

	// A node that starts before its seed leaves the standard ports and the host name to it.
	h.node = h.run(join)
	h.awaitLog("This node serves http://127.0.0.1:8081\n")
	h.node = h.run("serve")
	h.awaitLog("ready: name=laptop url=http://127.0.0.1:8080")

	given := func(port int) string {
		return fmt.Sprintf("--http 127.0.0.1:%d --gossip 127.0.0.1:%d --peer 127.0.0.1:%d", port, port+1, port+2)
	}
	for _, flags := range []string{"--store disk:a", given(9000), given(9010) + " --store disk:b"} {
		h.node = h.run(join + flags)
		h.awaitLog("ready: name=laptop-")
	}
	h.node.kill()
	h.node.start()
	h.await("thunderdb status --wait --timeout 1s --addr 127.0.0.1:9010", func(out string) bool {
		return strings.HasPrefix(out, "OK: all keys") && strings.Count(out, " alive ") == 5
	})

	for args, want := range map[string]string{
		join + "--http 127.0.0.1:8080":   "--http 127.0.0.1:8080: ",
		join + "--gossip 127.0.0.1:7956": "--gossip 127.0.0.1:7956: ",
		join + "--name laptop":           "another node has this name",
		"serve":                          "to add this node to a running cluster, set --join",
	} {
		h.node = h.run(args)
		h.awaitFailure(want)
	}
}

func diskNodesKeepTheirPorts(t *testing.T) {
	h := newHost(t, "laptop")
	const join = "serve --join 127.0.0.1:7946 --store disk:"
	first := h.run("serve --store disk:a")
	second := h.run(join + "b")
	h.awaitText("cat "+second.log, "url=http://127.0.0.1:8081")
	first.kill()
	second.kill()

	// Both now have the same seed, which is the first one's own address.
	h.node = h.run(join + "b")
	h.awaitLog("http=127.0.0.1:8081")
	h.node = h.run(join + "a")
	h.awaitLog("ready: name=laptop url=http://127.0.0.1:8080")
}

func diskNodesKeepTheirPortsWithoutJoin(t *testing.T) {
	h := newHost(t, "laptop")
	first := h.run("serve --data-dir a")
	second := h.run("serve --data-dir b --join 127.0.0.1:7946")
	h.awaitText("cat "+second.log, "url=http://127.0.0.1:8081")
	first.kill()
	second.kill()

	// The standard ports are free, but the second node leaves them to the first.
	h.node = h.run("serve --data-dir b")
	h.awaitLog("This node serves http://127.0.0.1:8081\n")
	first.start()
	h.await("thunderdb status", func(out string) bool { return strings.Count(out, " alive ") == 2 })
	h.node.kill()
	first.kill()

	// A flag takes precedence. The first node never moves, even if its port is taken.
	second = h.run("serve --data-dir b --http 127.0.0.1:8080")
	h.awaitText("cat "+second.log, "http=127.0.0.1:8080 peer=127.0.0.1:7957")
	h.node = h.run("serve --data-dir a")
	h.awaitFailure("--http 127.0.0.1:8080: ", "address already in use")
	second.kill()

	// If a former port is taken, the node takes the next set.
	h.node = h.run("serve --store memory --http 127.0.0.1:8081 --gossip 127.0.0.1:0 --peer 127.0.0.1:0")
	h.awaitLog("serving: ")
	h.node = h.run("serve --data-dir b")
	h.awaitLog("This node serves http://127.0.0.1:8082\n")
}

// Releases up to 0.11.0 ran a node without --join on the standard ports, whatever its PORTS file said.
func upgradedDiskNodesKeepTheirPorts(t *testing.T) {
	h := newHost(t, "laptop")
	dir := t.TempDir()
	h.node = h.run("serve --data-dir " + dir)
	h.awaitLog("ready: ")
	h.node.kill()
	h.sh("echo 1 >%s/PORTS", dir)
	h.node = h.run("serve --data-dir " + dir)
	h.awaitLog("http=127.0.0.1:8080 peer=127.0.0.1:7947")
	h.node.kill()

	h.node = h.run("serve --data-dir " + dir + " --join 127.0.0.1:7946")
	h.awaitLog("serving: ", "http=127.0.0.1:8081")
	h.node.kill()
	h.node = h.run("serve --data-dir " + dir)
	h.awaitLog("This node serves http://127.0.0.1:8081\n")
}

func demoBesideANodeOfAnEarlierDemo(t *testing.T) {
	h := newHost(t, "laptop")
	demo := h.run("demo")
	h.awaitHeadline("OK: all keys")
	h.node = h.run("serve --join 127.0.0.1:7946")
	h.awaitLog("ready: ")
	demo.kill()
	demo.start()
	h.awaitText("thunderdb status --addr 127.0.0.1:8083", "belongs to another cluster")
	h.awaitHeadline("OK: all keys")
}
