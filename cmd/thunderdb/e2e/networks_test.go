package e2e

import (
	"strings"
	"sync"
	"testing"
)

// Nodes run on hosts of their own, with the default ports. A cluster forms on each of these
// networks, or the nodes say why it does not, and following their advice makes it healthy.
func TestRealNetworks(t *testing.T) {
	t.Parallel()
	// The scenarios mostly wait, so more of them run at a time than -parallel would allow.
	slots := make(chan struct{}, 8)
	var running sync.WaitGroup
	for _, scenario := range []struct {
		name string
		run  func(*testing.T)
	}{
		{"large packets are lost", largePacketsLost},
		{"nothing reaches a host", nothingReachesAHost},
		{"one direction of one link is cut", oneDirectionCut},
		{"a host accepts no connections", hostAcceptsNoConnections},
		{"the gossip port is closed", gossipPortClosed},
		{"UDP is blocked", udpBlocked},
		{"an address changes", addressChanges},
		{"a name is slow to list the nodes", nameListsNodesLate},
		{"bootstrap-expect with one seed", bootstrapExpectWithOneSeed},
		{"two clusters", twoClusters},
		{"a partition hides the call", partitionHidesTheCall},
		{"a cluster is lost after its call", clusterIsLostAfterItsCall},
		{"joining takes one flag", joinWithOneFlag},
		{"disk nodes keep their ports", diskNodesKeepTheirPorts},
		{"disk nodes keep their ports without join", diskNodesKeepTheirPortsWithoutJoin},
		{"upgraded disk nodes keep their ports", upgradedDiskNodesKeepTheirPorts},
		{"a node of an earlier demo", demoBesideANodeOfAnEarlierDemo},
		{"two networks and Docker bridges", unreachableDefaultNetworks},
		{"the first node guesses wrong", firstNodeGuessesWrong},
		{"host names resolve to loopback", hostNamesOnLoopback},
		{"the peer port is on loopback", peerPortOnLoopback},
		{"a node on loopback beside a member", loopbackBesideAMember},
		{"NAT", behindNAT},
		{"wrong seeds", wrongSeeds},
		{"a new host name", newHostName},
	} {
		slots <- struct{}{}
		running.Go(func() {
			defer func() { <-slots }()
			t.Run(scenario.name, scenario.run)
		})
	}
	running.Wait()
}

// formedSite returns three hosts whose nodes are one cluster.
func formedSite(t *testing.T) *site {
	t.Helper()
	s := newSite(t, 3)
	s.serve("--bootstrap-expect", "3", "--join", allSeeds)
	return s
}

func nameListsNodesLate(t *testing.T) {
	s := newSite(t, 3)
	for _, h := range s.hosts {
		h.setHosts(h.ip + " db")
		h.serve("--bootstrap", "--join", "db")
	}
	for _, h := range s.hosts {
		h.awaitLog("--join db gives only 1 address") // after the 5 s for which a complete list waits
	}
	for _, h := range s.hosts {
		h.setHosts("10.77.0.1 db", "10.77.0.2 db", "10.77.0.3 db")
	}
	s.awaitOK()
	s.shareKeys()
}

func bootstrapExpectWithOneSeed(t *testing.T) {
	s := newSite(t, 3)
	h1, h2, h3 := s.hosts[0], s.hosts[1], s.hosts[2]
	h3.serve("--bootstrap-expect", "3")
	h2.serve("--bootstrap-expect", "3", "--join", h3.ip)
	h3.awaitLog("--bootstrap-expect waits for 3 nodes, and has found 2")
	h1.serve("--bootstrap-expect", "3", "--join", h3.ip)
	s.awaitOK()
	s.addHost().serve("--join", "10.77.0.9, "+h1.ip)
	s.awaitOK()
	s.shareKeys()
}

func twoClusters(t *testing.T) {
	s := newSite(t, 2)
	h1, h2 := s.hosts[0], s.hosts[1]
	for _, h := range s.hosts {
		h.setHosts(h.ip + " db")
		h.serve("--bootstrap-expect", "1", "--join", "db")
	}
	for _, h := range s.hosts {
		h.awaitText("thunderdb status", " alive ")
	}
	for _, h := range s.hosts {
		h.setHosts("10.77.0.1 db", "10.77.0.2 db")
	}
	h1.awaitHeadline("DEGRADED: the seed db (10.77.0.2:7946) of h1 belongs to another cluster", "thunderdb export")
	h2.awaitText("curl -s localhost:8080/metrics", "\nthunderdb_foreign_seeds 1\n")
	h2.awaitLog("a seed answers for another cluster")
}

func unreachableDefaultNetworks(t *testing.T) {
	s := newSite(t, 3)
	s.hosts[0].addDefaultNetwork("eth1", "172.20.0.2/16")
	s.hosts[1].addDefaultNetwork("docker0", "172.17.0.1/16")
	s.hosts[2].addDefaultNetwork("docker0", "172.17.0.1/16")
	s.serve("--bootstrap", "--join", allSeeds)
	s.shareKeys()
	if status := s.hosts[0].sh("thunderdb status"); strings.Contains(status, " 172.") {
		t.Errorf("a node announces the wrong network:\n%s", status)
	}
}

// A node without seeds cannot know its network before another one calls. Its memory store must survive the change.
func firstNodeGuessesWrong(t *testing.T) {
	s := newSite(t, 3)
	for _, h := range s.hosts {
		h.addDefaultNetwork("docker0", "172.17.0.1/16")
	}
	h1 := s.hosts[0]
	h1.serve()
	h1.awaitText("thunderdb status", " alive ", "172.17.0.1:8080")
	h1.sh("thunderdb put early kept")
	s.hosts[1].serve("--join", h1.ip)
	s.hosts[2].serve("--join", h1.ip)
	s.awaitOK()
	s.hosts[2].wantKey("early", "kept")

	// After a restart it guesses wrong again, and must still follow the members' call.
	h1.node.kill()
	h1.node.start()
	s.awaitOK()
	h1.wantKey("early", "kept")
	s.shareKeys()
}

func hostNamesOnLoopback(t *testing.T) {
	s := newSite(t, 3)
	for _, h := range s.hosts {
		h.setHosts("127.0.1.1 " + h.name)
	}
	h1 := s.hosts[0]
	h1.serve("--gossip", "h1:7946", "--join", allSeeds)
	h1.awaitFailure("--gossip h1:7946 resolves to the loopback address 127.0.1.1", "0.0.0.0:7946")
	for _, h := range s.hosts {
		h.serve("--advertise", h.name, "--bootstrap", "--join", allSeeds)
	}
	s.awaitOK()
	s.shareKeys()
}

func peerPortOnLoopback(t *testing.T) {
	s := newSite(t, 3)
	h1, h2, h3 := s.hosts[0], s.hosts[1], s.hosts[2]
	const token = "0123456789abcdef0123456789abcdef"
	h1.serve("--token", token, "--store", "disk:data", "--peer", "127.0.0.1:7947") // without seeds, nothing is wrong yet
	h2.serve("--token", token, "--join", h1.ip, "--peer", "127.0.0.1:7947")
	h2.awaitFailure("--peer 127.0.0.1:7947 is on loopback, but the seed 10.77.0.1:7946 is on another machine")
	h2.serve("--token", token, "--join", h1.ip)
	for _, h := range []*host{h1, h2} {
		h.awaitText("THUNDERDB_TOKEN="+token+" thunderdb status | head -2", "The --peer listener of h1 is on loopback", "--peer 0.0.0.0:7947")
	}
	h1.node.kill()
	h1.serve("--token", token, "--store", "disk:data")
	h3.serve("--token", token, "--join", h1.ip)
	h3.await("THUNDERDB_TOKEN="+token+" thunderdb status", func(out string) bool {
		return strings.HasPrefix(out, "OK") && strings.Count(out, " alive ") == 3
	})
}

func loopbackBesideAMember(t *testing.T) {
	s := formedSite(t)
	beside := *s.hosts[0]
	loopback := []string{"--http", "127.0.0.1:9080", "--gossip", "127.0.0.1:9946", "--peer", "127.0.0.1:9947"}
	for _, seeds := range []string{allSeeds, "127.0.0.1"} {
		beside.serve(append(loopback, "--name", "test", "--join", seeds)...)
		beside.awaitFailure("are on loopback, but the member h2 at 10.77.0.2:7946 is on another machine", "unset --join", "another --name")
		s.awaitOK()
	}
	beside.serve(append(loopback, "--name", "separate")...)
	beside.awaitText("thunderdb status --addr 127.0.0.1:9080", "OK", "separate")
	s.awaitOK()
}

func addressChanges(t *testing.T) {
	s := newSite(t, 3)
	h1, h2, h3 := s.hosts[0], s.hosts[1], s.hosts[2]
	h1.serve("--bootstrap", "--join", allSeeds)
	h2.serve("--bootstrap", "--join", allSeeds)
	h3.serve("--bootstrap", "--join", allSeeds, "--store", "disk:data", "--advertise", h3.ip)
	s.awaitOK()
	h1.sh("thunderdb put early kept")

	h2.sh("ip addr del 10.77.0.2/24 dev eth0 && ip addr add 10.77.0.12/24 dev eth0")
	h1.awaitText("thunderdb status", "10.77.0.12:8080")
	s.awaitOK()

	h3.sh("ip addr del 10.77.0.3/24 dev eth0 && ip addr add 10.77.0.13/24 dev eth0")
	h3.awaitFailure("this machine no longer has the address 10.77.0.3", "its new address, 10.77.0.13, in --advertise")
	h3.serve("--join", allSeeds, "--store", "disk:data", "--advertise", "10.77.0.13")
	s.awaitOK()
	h3.wantKey("early", "kept")
}

// The third node runs in a container whose ports are published on h3 under other numbers.
func behindNAT(t *testing.T) {
	s := newSite(t, 3)
	gateway := s.hosts[2]
	container := newHost(t, "container")
	gateway.sh("ip link add docker0 up type veth peer name eth0 netns %s && ip addr add 172.17.0.1/16 dev docker0", container.pid)
	container.sh("ip addr add 172.17.0.2/16 dev eth0 && ip link set eth0 up && ip route add default via 172.17.0.1")
	gateway.sh(`echo 1 >/proc/sys/net/ipv4/ip_forward && nft 'add table ip nat
		add chain ip nat in { type nat hook prerouting priority -100; }
		add rule ip nat in iif eth0 tcp dport 17946 dnat to 172.17.0.2:7946
		add rule ip nat in iif eth0 udp dport 17946 dnat to 172.17.0.2:7946
		add rule ip nat in iif eth0 tcp dport 17947 dnat to 172.17.0.2:7947
		add chain ip nat out { type nat hook postrouting priority 100; }
		add rule ip nat out oif eth0 masquerade'`)
	s.hosts[2] = container
	s.hosts[0].serve()
	s.hosts[1].serve("--join", "10.77.0.1")
	container.serve("--join", "10.77.0.1")
	container.awaitText("thunderdb status", "its peer address 172.17.0.2:7947 is unreachable", "--peer-advertise")
	container.awaitLog("--peer-advertise")

	container.node.kill()
	container.serve("--join", "10.77.0.1", "--advertise", gateway.ip, "--gossip-advertise", ":17946", "--peer-advertise", ":17947")
	s.awaitOK()
	s.shareKeys()
}

func wrongSeeds(t *testing.T) {
	s := newSite(t, 2)
	h1, h2 := s.hosts[0], s.hosts[1]
	h1.serve("--redis", "0.0.0.0:6379")
	for seed, want := range map[string]string{
		"10.77.0.1:8080,10.77.0.1:7947,10.77.0.1:6379": "8080 is an HTTP port, not a gossip port; the seed 10.77.0.1:7947 is a peer port, " +
			"not a gossip port; the seed 10.77.0.1:6379 is a Redis port",
		"nowhere,10.77.0.1:7000,10.77.0.9": "nowhere does not resolve; the seed 10.77.0.1:7000 refuses connections; the seed 10.77.0.9:7946 is unreachable",
	} {
		h2.serve("--join", seed)
		if headline := h2.awaitHeadline(want, "--join"); strings.Contains(headline, "bootstrap") {
			t.Errorf("the advice could create a second cluster: %s", headline)
		}
		h2.node.kill()
	}
}

func newHostName(t *testing.T) {
	h := newSite(t, 1).hosts[0]
	h.serve("--store", "disk:data")
	h.awaitText("thunderdb put early kept && echo stored", "stored")
	h.node.kill()
	h.sh("hostname 5f3a9c1e77b2")
	h.serve("--store", "disk:data")
	h.awaitText("thunderdb get early && thunderdb status", "kept", "\nh1 ")
	h.node.kill()
	h.serve("--store", "disk:data", "--name", "other")
	h.awaitFailure("the store belongs to another node")
}

func udpBlocked(t *testing.T) {
	s := newSite(t, 3)
	h1, h3 := s.hosts[0], s.hosts[2]
	h3.drop("udp dport 7946")
	for _, h := range s.hosts {
		h.serve("--bootstrap", "--join", allSeeds)
	}
	h1.awaitText("thunderdb status", "OK: all keys", "UDP packets from h1 and h2 do not arrive at h3", "Allow UDP")
	h3.awaitLog("do not arrive at h3")
	s.shareKeys()
	h3.dropNothing()
	s.awaitOK()
}

func largePacketsLost(t *testing.T) {
	s := formedSite(t)
	h3 := s.hosts[2]
	h3.drop("meta length > 1450")
	for _, h := range s.hosts {
		h.awaitHeadline("large packets from h", "to h3 are lost", "Lower the MTU")
	}
	for _, h := range s.hosts {
		h.sh("ip link set eth0 mtu 1400 gso_max_segs 1")
	}
	s.awaitOK()
}

func hostAcceptsNoConnections(t *testing.T) {
	s := formedSite(t)
	h3 := s.hosts[2]
	h3.drop("th dport 7946-7947")
	for _, h := range s.hosts {
		h.awaitHeadline("h3 is running", "10.77.0.3:7947 is unreachable, so the link works in one direction only", "Allow TCP")
	}
	h3.dropNothing()
	s.awaitOK()
}

func nothingReachesAHost(t *testing.T) {
	s := formedSite(t)
	h1, h3 := s.hosts[0], s.hosts[2]
	h3.drop("")
	h1.awaitHeadline("h3 is running, but the link works in one direction only", "Allow traffic from h1")
	h3.dropNothing()
	s.awaitOK()
}

func oneDirectionCut(t *testing.T) {
	s := formedSite(t)
	h1, h3 := s.hosts[0], s.hosts[2]
	h3.drop("ip saddr " + h1.ip)
	for _, h := range s.hosts[:2] {
		h.awaitHeadline("h3 is running", "works in one direction only", "from h1 to")
	}
	h3.awaitHeadline("h1 is running, but h3 cannot connect to it")
	h3.dropNothing()
	s.awaitOK()
}

func gossipPortClosed(t *testing.T) {
	s := formedSite(t)
	h1, h3 := s.hosts[0], s.hosts[2]
	h3.drop("th dport 7946")
	h1.awaitHeadline("h3 is running", "its gossip address 10.77.0.3:7946 is unreachable", "Allow TCP and UDP")
	h3.dropNothing()
	s.awaitOK()
}
