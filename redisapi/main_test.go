package redisapi

import (
	"context"
	"net"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/redis/go-redis/v9"
	"go.uber.org/goleak"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/test/testkit/testenv"
)

func TestMain(m *testing.M) {
	timelimit.Relax()
	goleak.VerifyTestMain(m)
}

// patience is how long a test waits for something that must happen.
const patience = 5 * time.Minute

// start serves n until the test ends, and returns its address.
func start(t testing.TB, n Node, cfg Config) string {
	t.Helper()
	s := New(cfg, n, hclog.NewNullLogger())
	if f, ok := n.(*fake); ok {
		f.deliver = s.Deliver
	}
	return serve(t, s)
}

// serve runs a server until the test ends, and returns its address.
func serve(t testing.TB, s *Server) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	served := make(chan error, 1)
	go func() { served <- s.Serve(ctx, l) }()
	t.Cleanup(func() {
		stop()
		if err := <-served; err != nil {
			t.Errorf("serve: %v", err)
		}
	})
	return l.Addr().String()
}

// dial returns a client with default settings but for its timeouts.
func dial(t testing.TB, addr string, protocol int) *redis.Client {
	t.Helper()
	c := testenv.NewRedisClient(&redis.Options{Addr: addr, Protocol: protocol})
	t.Cleanup(func() { _ = c.Close() })
	return c
}
