package main

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/client"
)

// servedNode is a `thunderdb serve` in this process.
type servedNode struct {
	*program
	addr, gossip string
	db           *client.Client
}

func serveNode(t *testing.T, name string, flags ...string) *servedNode {
	t.Helper()
	args := []string{"serve", "--name", name, "--http", "127.0.0.1:0", "--gossip", "127.0.0.1:0", "--peer", "127.0.0.1:0"}
	if !slices.Contains(flags, "--store") && !slices.Contains(flags, "--data-dir") {
		args = append(args, "--store", "memory")
	}
	n := &servedNode{program: start(t, append(args, flags...)...)}
	n.addr = n.await(n.stderr, `serving: .*http=(\S+)`)[0]
	n.db = connect(t, n.addr)
	n.awaitCluster(func(c *client.Cluster) bool {
		for _, m := range c.Members {
			if m.Name == name {
				n.gossip = m.Gossip
			}
		}
		return n.gossip != ""
	})
	return n
}

func (n *servedNode) awaitCluster(want func(*client.Cluster) bool) (last *client.Cluster) {
	n.t.Helper()
	deadline := time.After(90 * time.Second)
	for {
		if c, err := n.db.Cluster(n.t.Context()); err == nil {
			last = c
			if want(c) {
				return c
			}
		}
		select {
		case <-deadline:
			n.t.Fatalf("unexpected cluster state: %+v", last)
		case <-time.After(200 * time.Millisecond):
		}
	}
}

func settledWith(members int) func(*client.Cluster) bool {
	return func(c *client.Cluster) bool { return c.Settled && len(c.Members) == members }
}

// expectValue checks a key; "" means that it is absent.
func (n *servedNode) expectValue(key, want string) {
	n.t.Helper()
	item, err := n.db.Get(n.t.Context(), key)
	if want == "" && !errors.Is(err, client.ErrNotFound) || want != "" && (err != nil || string(item.Value) != want) {
		n.t.Fatalf("get %s = %+v, %v; want %q", key, item, err, want)
	}
}
