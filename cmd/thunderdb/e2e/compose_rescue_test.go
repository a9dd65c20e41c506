//go:build long

package e2e

import "github.com/thunderdb/thunderdb/client"

// checkRescueFromSharedVolume gives four members a fifth whose store is in the volume `added`, where the Compose file of
// 0.13.0 keeps those of `docker compose run -d node`. It brings that member back and removes it, as the manual says.
func (c *compose) checkRescueFromSharedVolume() {
	c.t.Helper()
	const name = "0a1b2c3d4e5f"
	volume := c.name + "_added"
	c.docker("volume", "create", volume)
	defer c.docker("volume", "rm", volume)
	serve := func() (container string) {
		return c.run("run", "-d", "-u", "65532", "-v", volume+":/data", "cli", "serve", "--name", name, "--data-dir", "/data/"+name,
			"--http", "0.0.0.0:8080", "--gossip", "0.0.0.0:7946", "--peer", "0.0.0.0:7947", "--join", "thunder1:7946", "--insecure")
	}
	func() {
		defer c.docker("rm", "-f", serve())
		c.awaitAlive(5)
	}()
	c.awaitAdvice(name)
	without := c.state()

	container := serve()
	defer c.docker("rm", "-f", container)
	c.awaitAlive(5)
	with := c.state()
	if with.RingVersion != without.RingVersion { // A node with an empty store would have replaced the member.
		c.t.Errorf("the member's return changed the ring from version %d to %d", without.RingVersion, with.RingVersion)
	}

	c.run("exec", "-T", "thunder1", "/thunderdb", "leave", "--addr", with.Member(name).HTTP)
	if code := c.docker("wait", container); code != "0" {
		c.t.Errorf("the member exited with code %s", code)
	}
	c.awaitAlive(4)
	c.checkKeys()
}

// state returns the cluster's status at thunder1.
func (c *compose) state() *client.Cluster {
	c.t.Helper()
	state, err := c.node(0).status()
	if err != nil {
		c.t.Fatal(err)
	}
	return state
}
