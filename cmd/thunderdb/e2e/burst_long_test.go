//go:build long

package e2e

import (
	"net"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/tool/bursttest"
	"github.com/thunderdb/thunderdb/internal/tool/launch"
)

// The nodes have a tenth of a CPU each, so that the clients can overload them. The machine must be able to give them that.
func TestBurstAtLength(t *testing.T) {
	for name, test := range map[string]struct {
		onDisk  bool
		keys    int
		through []int
	}{
		"MSET in memory":           {keys: 40, through: []int{0, 1, 2}},
		"MSET on disk at one node": {onDisk: true, keys: 40, through: []int{1}},
		"PUT on disk at one node":  {onDisk: true, through: []int{2}},
	} {
		t.Run(name, func(t *testing.T) {
			nodes := startWithLittleCPU(t, test.onDisk)
			cluster := bursttest.Cluster{
				Nodes: len(nodes),
				Redis: func(i int, timeout time.Duration) (net.Conn, error) {
					return net.DialTimeout("tcp", nodes[i].ip+":6379", timeout)
				},
				HTTP: func(i int, timeout time.Duration) (net.Conn, error) {
					return net.DialTimeout("tcp", strings.TrimPrefix(nodes[i].base, "http://"), timeout)
				},
				Takeovers: func() int64 { return timesLogged(nodes, "is now the transaction executor") },
			}
			bursttest.Run(t, cluster, bursttest.Burst{Keys: test.keys, Through: test.through, Timeout: 3 * time.Second})
			if timesLogged(nodes, "this node is overloaded") == 0 {
				t.Error("no node has logged the overload")
			}
			for _, failover := range []string{"node down", "much slower than its peers", "cannot reach the peer ports"} {
				if timesLogged(nodes, failover) > 0 {
					t.Errorf("a node has logged %q", failover)
				}
			}
		})
	}
}

func startWithLittleCPU(t *testing.T, onDisk bool) []*node {
	t.Helper()
	groups := make([]launch.CPUGroup, 3) // They are made first, so that they outlive the nodes.
	for i := range groups {
		group, err := launch.NewCPUGroup(10*time.Millisecond, 100*time.Millisecond)
		if err != nil {
			lack(t, "%v", err)
		}
		t.Cleanup(func() {
			if err := group.Remove(); err != nil {
				t.Error(err)
			}
		})
		groups[i] = group
	}
	nodes := newNodes(t, len(groups))
	for i, n := range nodes {
		args := []string{"--store", "memory"}
		if onDisk {
			args[1] = "disk:" + t.TempDir()
		}
		if i > 0 {
			args = append(args, "--join", nodes[0].ip+":7946")
		}
		startForCollections(t, n, args...)
	}
	awaitMembers(t, nodes, len(nodes))
	nodes[0].succeed("status", "--wait")
	for i, n := range nodes {
		if err := groups[i].Add(n.cmd.Process.Pid); err != nil {
			t.Fatal(err)
		}
	}
	return nodes
}

func timesLogged(nodes []*node, text string) (count int64) {
	for _, n := range nodes {
		count += int64(strings.Count(n.logText(), text))
	}
	return count
}
