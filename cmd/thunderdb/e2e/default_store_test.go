package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
)

// These nodes get no flag for their store, and share the working directory of a private host.
func TestDefaultStore(t *testing.T) {
	t.Parallel()
	// The scenarios mostly wait, so they share one slot of -parallel.
	var running sync.WaitGroup
	for name, scenario := range map[string]func(*firstCluster){
		"any order of starts":  (*firstCluster).restartInAnyOrder,
		"another name or port": (*firstCluster).restartWithOtherFlags,
		"quick start twice":    (*firstCluster).repeatQuickStart,
		"before the demo":      (*firstCluster).startBeforeTheDemo,
		"upgrade and rollback": (*firstCluster).upgradeAndRollBack,
		"read-only directory":  (*firstCluster).startInReadOnlyDirectory,
	} {
		running.Go(func() {
			t.Run(name, func(t *testing.T) { scenario(&firstCluster{host: newHost(t, "laptop")}) })
		})
	}
	running.Wait()
}

const joinFirstNode = "serve --join 127.0.0.1:7946"

// restartInAnyOrder uses one replica, so that each node has keys of its own.
func (c *firstCluster) restartInAnyOrder() {
	c.node = c.add(8080, "serve --replicas 1")
	c.awaitLog("keeps its data on disk: dir=" + filepath.Join(c.dir, "thunderdb-data", "7946"))
	leaver := c.add(8081, joinFirstNode)
	c.add(8082, joinFirstNode)
	c.add(8083, "serve --join 127.0.0.1:7966")
	c.awaitOneCluster()
	for i := range 30 {
		key := fmt.Sprint("key-", i)
		c.sh("curl -sSf -X PUT -d %s 127.0.0.1:8080/v1/kv/%[1]s", key)
		c.acknowledged = append(c.acknowledged, key)
	}
	c.sh("thunderdb leave --addr 127.0.0.1:8081")
	if err := leaver.cmd.Wait(); err != nil {
		c.t.Fatal(err)
	}
	c.nodes = slices.Delete(c.nodes, 1, 2)
	c.ports = slices.Delete(c.ports, 1, 2)
	c.awaitOneCluster()

	for _, n := range c.nodes {
		n.kill()
	}
	for i, n := range slices.Backward(c.nodes) {
		n.start()
		c.awaitText(fmt.Sprintf("curl -si 127.0.0.1:%d/livez", c.ports[i]), "200 OK")
	}
	c.awaitOneCluster()
	c.readAll()

	// If another program has its port, a node takes other ports, but still its own store.
	c.nodes[1].kill()
	c.node = c.run("serve --store memory --name other --http 127.0.0.1:8082 --gossip 127.0.0.1:0 --peer 127.0.0.1:0")
	c.awaitLog("ready: ")
	c.nodes[1].start()
	c.ports[1] = 8084
	c.awaitOneCluster()
	c.readAll()
}

func (c *firstCluster) restartWithOtherFlags() {
	first := c.add(8080, "serve")
	c.sh("thunderdb status --wait --timeout 1m && thunderdb put key survivor")
	c.terminate(first)
	advice := "--data-dir " + filepath.Join(c.dir, "thunderdb-data", "7946")
	for _, flags := range []string{"--name n1", "--gossip 127.0.0.1:9946", "--name n1 --bootstrap --join 127.0.0.1:7946"} {
		c.node = c.run("serve " + flags)
		c.awaitFailure("empty cluster", advice)
	}
	c.add(8080, "serve "+advice)
	c.awaitText("thunderdb get key", "survivor")
}

func (c *firstCluster) startBeforeTheDemo() {
	c.add(9080, joinFirstNode+" --http 127.0.0.1:9080 --gossip 127.0.0.1:9946 --peer 127.0.0.1:9947")
	c.run("demo --nodes 2")
	c.ports = append(c.ports, 8080, 8081)
	c.awaitOneCluster()
	if out := c.sh("thunderdb status && ls thunderdb-data"); strings.Contains(out, "disk") || strings.Contains(out, "\n9946\n") {
		c.t.Errorf("the node has kept its disk store:\n%s", out)
	}
}

func (c *firstCluster) repeatQuickStart() {
	for round := range 2 {
		c.nodes = nil
		c.id = ""
		c.startByReadme()
		c.awaitOneCluster()
		key := fmt.Sprint("round-", round)
		c.sh("curl -sSf -X PUT -d %s 127.0.0.1:8080/v1/kv/%[1]s", key)
		c.acknowledged = []string{key}
		c.readAll()
		if status := c.sh("thunderdb status"); strings.Contains(status, "disk") {
			c.t.Errorf("a node of the demo is on disk:\n%s", status)
		}
		c.terminate(c.nodes[0])
		c.terminate(c.node)
		if _, err := os.Stat(filepath.Join(c.dir, "thunderdb-data")); err == nil {
			c.t.Fatal("the quick start has left a data directory")
		}
	}
}

// upgradeAndRollBack keeps each node's command, so both releases must find the same stores.
func (c *firstCluster) upgradeAndRollBack() {
	earlier := lastRelease(c.t).program(c.t)
	c.addProgram(earlier, 8080, "serve")
	c.addProgram(earlier, 8081, joinFirstNode)
	c.addProgram(earlier, 8082, joinFirstNode)
	c.awaitOneCluster()
	defer c.startWriting()()
	for _, program := range []string{binary, earlier} {
		for _, n := range c.nodes {
			c.awaitWrites()
			c.terminate(n)
			n.program = program
			n.holdLevel(true)
			n.start()
			c.awaitOneCluster()
		}
		for _, n := range c.nodes {
			n.kill()
		}
		for _, n := range c.nodes {
			n.start()
		}
		c.awaitOneCluster()
		c.readAll()
	}
}

func (c *firstCluster) startInReadOnlyDirectory() {
	c.sh("mkdir thunderdb-data && mount -t tmpfs -o ro tmpfs thunderdb-data")
	c.node = c.run("serve")
	c.awaitFailure("read-only file system", "--data-dir DIR", "--store memory")
}
