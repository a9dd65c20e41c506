//go:build long

package e2e

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/launch"
	"github.com/thunderdb/thunderdb/test/testkit/burst"
)

// The nodes have a tenth of a CPU each, so that the clients can overload them. The machine must be able to give them that.
func TestBurstAtLength(t *testing.T) {
	for name, test := range map[string]struct {
		littleNodes
		keys            int
		through         []int
		exceedsListener bool
	}{
		"MSET in memory":           {keys: 40, through: []int{0, 1, 2}},
		"MSET on disk at one node": {littleNodes: littleNodes{onDisk: true}, keys: 40, through: []int{1}},
		"PUT on disk at one node":  {littleNodes: littleNodes{onDisk: true}, through: []int{2}, exceedsListener: true},
		"PUT with TLS":             {littleNodes: littleNodes{tls: true}, through: []int{2}},
	} {
		t.Run(name, func(t *testing.T) {
			nodes := test.start(t)
			cluster := burst.Cluster{
				Nodes:     len(nodes),
				Token:     nodes[0].opts.Token,
				Redis:     dialRedisWithToken(nodes),
				HTTP:      dialHTTPFrom(nil, nodes),
				OtherHost: dialHTTPFrom(&net.TCPAddr{IP: net.ParseIP(nodes[0].ip)}, nodes),
				Takeovers: func() int64 { return timesLogged(nodes, "is now the transaction executor") },
			}
			burst.Run(t, cluster, burst.Scenario{
				Keys: test.keys, Through: test.through, Timeout: 3 * time.Second, ExceedsListener: test.exceedsListener,
			})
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

func dialRedisWithToken(nodes []*node) burst.Dial {
	return func(i int, timeout time.Duration) (net.Conn, error) {
		conn, err := net.DialTimeout("tcp", nodes[i].ip+":6379", timeout)
		if err != nil || nodes[i].opts.Token == "" {
			return conn, err
		}
		_, sendErr := fmt.Fprintf(conn, "AUTH %s\r\n", nodes[i].opts.Token)
		_, err = io.ReadFull(conn, make([]byte, len("+OK\r\n")))
		return conn, errors.Join(sendErr, err)
	}
}

// dialHTTPFrom connects from a local address, which may be nil. It uses TLS if a node's clients do.
func dialHTTPFrom(local net.Addr, nodes []*node) burst.Dial {
	return func(i int, timeout time.Duration) (net.Conn, error) {
		dialer := &net.Dialer{LocalAddr: local, Timeout: timeout}
		addr := nodes[i].ip + ":8080"
		if cfg := nodes[i].opts.TLS; cfg != nil {
			return tls.DialWithDialer(dialer, "tcp", addr, cfg)
		}
		return dialer.Dial("tcp", addr)
	}
}

// littleNodes describes three nodes with little CPU.
type littleNodes struct{ onDisk, tls bool }

func (l littleNodes) start(t *testing.T) []*node {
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
	if l.tls {
		offerTLS(t, nodes)
	}
	for i, n := range nodes {
		args := []string{"--store", "memory"}
		if l.onDisk {
			args[1] = "disk:" + t.TempDir()
		}
		if i > 0 {
			args = append(args, "--join", nodes[0].ip+":7946")
		}
		n.args = append(n.args, "--redis", n.ip+":6379")
		n.args = append(n.args, args...)
		n.start()
	}
	awaitMembers(t, nodes, len(nodes))
	wait := []string{"status", "--wait"}
	if l.tls {
		wait = append(wait, "--token", nodes[0].opts.Token)
	}
	nodes[0].succeed(wait...)
	for i, n := range nodes {
		if err := groups[i].Add(n.cmd.Process.Pid); err != nil {
			t.Fatal(err)
		}
	}
	return nodes
}

// offerTLS makes nodes accept connections with and without TLS.
func offerTLS(t *testing.T, nodes []*node) {
	t.Helper()
	var hosts []string
	for _, n := range nodes {
		hosts = append(hosts, n.ip)
	}
	dir := makeCerts(t, hosts...)
	ca := filepath.Join(dir, "ca.crt")
	for _, n := range nodes {
		n.opts = clientOf(t, dir, ca)
		n.opts.Token = strings.TrimSpace(read(t, filepath.Join(dir, "token")))
		n.args = append(n.args, "--token", n.opts.Token, "--tls-optional", "--tls-ca", ca,
			"--tls-cert", filepath.Join(dir, "node.crt"), "--tls-key", filepath.Join(dir, "node.key"))
	}
}

func timesLogged(nodes []*node, text string) (count int64) {
	for _, n := range nodes {
		count += int64(strings.Count(n.logText(), text))
	}
	return count
}
