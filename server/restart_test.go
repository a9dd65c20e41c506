package server

import (
	"context"
	"net"
	"slices"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node"
)

// A node that starts over does so at its old addresses, knows its old cluster,
// and founds none, though its configuration would let it.
func TestStartOver(t *testing.T) {
	t.Parallel()
	cfg, err := Config{Name: "n1", Store: Store{URL: storeMemory}, Listen: Listen{Redis: "127.0.0.1:0"}}.withDefaults()
	if err != nil {
		t.Fatal(err)
	}
	secret, err := newSecret(cfg)
	if err != nil {
		t.Fatal(err)
	}
	i, err := newInstance(start{Config: cfg, secret: secret})
	if err != nil {
		t.Fatal(err)
	}
	if err := i.open(t.Context()); err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	s := Server{ended: make(chan struct{})}
	go func() { ended <- i.run(ctx, &s.client) }()
	if err := s.AwaitReady(ctx); err != nil {
		t.Fatal(err)
	}
	stop()
	if err := <-ended; err != nil {
		t.Fatal(err)
	}
	i.join.Bootstrap = true
	i.join.Seeds = []string{"seed:7946"}
	if !i.join.MayBootstrap() {
		t.Fatal("it would not have founded a cluster")
	}
	next, err := i.restart(t.Context(), node.ErrRemoved)
	i.close()
	if err != nil {
		t.Fatal(err)
	}
	if next.join.MayBootstrap() || !slices.Equal(next.join.Seeds, []string{"seed:7946"}) {
		t.Errorf("founds: %v, joins %v", next.join.MayBootstrap(), next.join.Seeds)
	}
	if l := next.Listen; l.HTTP != i.http.Addr().String() || l.Redis != i.redis.Addr().String() || l.Peer != i.peer.Addr().String() || l.Gossip != i.pool.Addr() {
		t.Errorf("listens at %+v", l)
	}
	other, err := net.Listen("tcp", next.Listen.Gossip) // somebody is faster
	if err != nil {
		t.Fatal(err)
	}
	next.Logger = hclog.New(&hclog.LoggerOptions{Output: onWrite(func() { _ = other.Close() })})
	again, err := nextInstance(t.Context(), *next)
	if err != nil {
		t.Fatal(err)
	}
	defer again.close()
	if self, _ := again.pool.View().Find("n1"); self.Cluster != membership.Newcomer(i.process.Node.Ring().Cluster()) {
		t.Errorf("it is to join %q", self.Cluster)
	}
	// An address that was asked for is not replaced by where it led.
	if got := atPort("localhost:8080", "127.0.0.1:8080"); got != "localhost:8080" {
		t.Error(got)
	}
}

// onWrite is a writer that calls itself.
type onWrite func()

func (f onWrite) Write(p []byte) (int, error) {
	f()
	return len(p), nil
}
