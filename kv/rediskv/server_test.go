package rediskv

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/logging"
	"go.uber.org/goleak"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/test/testkit/testenv"
)

// Tests that inject no faults share one server and one Cluster of three nodes.
var (
	sharedServer  = sync.OnceValues(func() (*server, error) { return startServer() })
	sharedCluster = sync.OnceValues(func() ([]*server, error) { return startCluster() })
	running       sync.Map // the set of *server that TestMain closes
	namespaces    atomic.Int64
)

func TestMain(m *testing.M) {
	timelimit.Relax()
	logging.Disable() // Silence go-redis, which the tests use to inspect servers.
	// After many failed dials, a go-redis client retries every second, and only then notices that it was closed.
	dials := goleak.IgnoreAnyFunction("github.com/redis/go-redis/v9/internal/pool.(*ConnPool).tryDial")
	code := m.Run()
	for s := range running.Range {
		s.(*server).Close()
	}
	if code == 0 {
		if err := goleak.Find(dials); err != nil {
			fmt.Fprintln(os.Stderr, err)
			code = 1
		}
	}
	os.Exit(code)
}

// server is a redis-server on this machine.
type server struct{ *testenv.Server }

// startServer starts a server that TestMain closes.
func startServer(args ...string) (*server, error) {
	started, err := testenv.Redis(args...).StartShared()
	if err != nil {
		return nil, err
	}
	s := &server{started}
	running.Store(s, nil)
	return s, nil
}

func (s *server) url() string { return "redis://" + s.Addr }

func (s *server) client() *redis.Client { return testenv.NewRedisClient(&redis.Options{Addr: s.Addr}) }

// command runs a Redis command on the server, and fails the test on an error.
func (s *server) command(t testing.TB, args ...any) *redis.Cmd {
	t.Helper()
	client := s.client()
	defer client.Close()
	cmd := client.Do(context.Background(), args...)
	if cmd.Err() != nil {
		t.Fatalf("Redis command %v failed: %v", args, cmd.Err())
	}
	return cmd
}

// eventually retries check until it returns nil. After two minutes it returns the last error.
func eventually(check func() error) error {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	for {
		err := check()
		if err == nil || !sleep.BeforeRetry(ctx, 10*time.Millisecond) {
			return err
		}
	}
}

// startCluster starts a Redis Cluster of three and waits until each of them
// says that it is complete.
func startCluster(args ...string) ([]*server, error) {
	var nodes []*server
	var addrs []string
	for range 3 {
		bus, release, err := testenv.ReservePort()
		if err != nil {
			return nil, err
		}
		defer release()
		s, err := startServer(append(args, "--cluster-enabled", "yes", "--cluster-port", bus)...)
		if err != nil {
			return nil, err
		}
		nodes, addrs = append(nodes, s), append(addrs, s.Addr)
	}
	create := append([]string{"--cluster", "create"}, addrs...)
	if out, err := exec.Command("redis-cli", append(create, "--cluster-yes")...).CombinedOutput(); err != nil {
		return nil, fmt.Errorf("redis-cli --cluster create: %w: %s", err, out)
	}
	for _, node := range nodes {
		client := node.client()
		defer client.Close()
		err := eventually(func() error {
			info, err := client.ClusterInfo(context.Background()).Result()
			if err == nil && !strings.Contains(info, "cluster_state:ok") {
				return fmt.Errorf("the cluster is not complete: %s", info)
			}
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	return nodes, nil
}

// commonServer returns the server that tests share.
func commonServer(t testing.TB) *server {
	t.Helper()
	testenv.Redis().Need(t)
	s, err := sharedServer()
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// commonCluster returns the URL of the Cluster that tests share.
func commonCluster(t testing.TB) string {
	t.Helper()
	testenv.Redis().Need(t)
	nodes, err := sharedCluster()
	if err != nil {
		t.Fatal(err)
	}
	return "redis://" + nodes[0].Addr + "," + nodes[1].Addr + "," + nodes[2].Addr
}

// newServer starts a private server for a test that injects faults.
func newServer(t testing.TB, args ...string) *server {
	t.Helper()
	return &server{testenv.Redis(args...).Start(t)}
}

// newNamespace returns a unique name that is full of special characters.
func newNamespace() string {
	return fmt.Sprintf("node{%d}:/%%\x00ü", namespaces.Add(1))
}

// open opens a store that is closed when the test ends. By default Stats waits up to a minute, to allow for slow
// machines.
func open(t testing.TB, url string, opts Options) *Store {
	t.Helper()
	if opts.Namespace == "" {
		opts.Namespace = newNamespace()
	}
	if opts.counting == 0 {
		opts.counting = time.Minute
	}
	s, err := Open(context.Background(), url, opts)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close() })
	return s
}
