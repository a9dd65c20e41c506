//go:build long

package e2e

import (
	"strings"
	"testing"
)

// TestContainersAtLength has the scenarios for docker-compose.yml that take too long for TestCompose.
func TestContainersAtLength(t *testing.T) {
	t.Parallel()
	c := newCompose(t)
	c.start()
	c.checkRestartsUnderWrites()
	c.checkScaling()

	c.run("run", "-d", "node")
	c.awaitAlive(6)
	c.setToken()
	c.awaitAlive(6)
	c.checkKeys()
	if left := c.docker("ps", "-q", "-f", c.filter(), "-f", "label=com.docker.compose.oneoff=True"); left != "" {
		t.Errorf("%s still runs without the token", left)
	}
	c.checkMoveToPlainServices()
}

// checkRestartsUnderWrites adds thunder4 as the README says, and restarts each node by SIGTERM, by SIGKILL
// and with an empty volume. It then removes thunder4 again.
func (c *compose) checkRestartsUnderWrites() {
	c.t.Helper()
	c.setenv("COMPOSE_PROFILES", "thunder4")
	c.run("up", "-d")
	nodes := []*node{c.node(0), c.node(1), c.node(2), c.node(3)}
	awaitMembers(c.t, nodes, len(nodes))
	load := startTraffic(c.t, seeded(c.t), true, nodes...)
	for _, n := range nodes {
		wipe := func() {
			c.run("rm", "-sf", n.name)
			c.docker("volume", "rm", c.name+"_"+n.name)
		}
		for _, stop := range []func(){func() { c.run("stop", n.name) }, func() { c.run("kill", n.name) }, wipe} {
			stop()
			load.more(50)
			c.run("up", "-d", n.name)
			awaitMembers(c.t, nodes, len(nodes))
			c.run("exec", "-T", n.name, "/thunderdb", "status", "--wait", "--timeout=2m")
			load.more(50)
		}
	}
	load.check(nodes...)
	c.remove("thunder4")
	c.setenv("COMPOSE_PROFILES", "")
	c.awaitAlive(3)
	c.checkKeys()
}

// checkScaling adds two members with the profile `more`, and leaves them in `added`.
func (c *compose) checkScaling() {
	c.t.Helper()
	c.run("--profile", "more", "up", "-d")
	c.awaitAlive(4)
	c.run("--profile", "more", "up", "-d", "--scale", "node=2")
	c.awaitAlive(5)
	c.run("--profile", "more", "down")
	c.run("--profile", "more", "up", "-d", "--scale", "node=2")
	c.awaitAlive(5)
	c.run("--profile", "more", "up", "-d", "--scale", "node=0")
	c.awaitAdvice("`docker compose restart added`")
	c.checkKeys()
	c.run("restart", "added")
	c.awaitAlive(5)
}

// checkMoveToPlainServices replaces three added members with thunder4 to thunder6, and removes one of those.
func (c *compose) checkMoveToPlainServices() {
	c.t.Helper()
	c.setenv("COMPOSE_PROFILES", "six")
	c.run("up", "-d")
	c.awaitAlive(9)
	state, err := c.node(0).status()
	if err != nil {
		c.t.Fatal(err)
	}
	for _, m := range state.Members {
		if !strings.HasPrefix(m.Name, "thunder") {
			c.run("exec", "-T", "thunder1", "/thunderdb", "leave", "--addr", m.HTTP)
		}
	}
	c.run("down")
	c.awaitNoContainerRuns()
	c.run("up", "-d")
	c.awaitAlive(6)
	c.awaitHealthy("thunder4", "thunder5", "thunder6")

	c.run("kill", "thunder5")
	c.awaitAdvice("`docker compose up -d thunder5`")
	c.checkKeys()
	c.run("up", "-d", "thunder5")
	c.awaitAlive(6)

	c.remove("thunder6")
	c.setenv("COMPOSE_PROFILES", "thunder4,thunder5")
	c.run("up", "-d")
	c.awaitAlive(5)
	c.checkKeys()
}
