package e2e

import (
	"fmt"
	"math"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/test/testkit/delayproxy"
	"github.com/thunderdb/thunderdb/test/testkit/testenv"
)

// These tests cause what docs/operate/troubleshoot.md lists under "Requests are slow". Hot and large keys have no metric.

const (
	orMore    = math.MaxFloat64
	twoKeyTxn = `{"then":[{"op":"put","key":"a","value":"v"},{"op":"put","key":"b","value":"v"}]}`
)

// keepRequesting has each of several clients make a request per interval, or as many as it can, until the test ends.
func keepRequesting(n *node, clients int, interval time.Duration, request func(db *redis.Client, client int)) {
	db := testenv.NewRedisClient(&redis.Options{Addr: n.ip + ":6379", PoolSize: clients})
	var running sync.WaitGroup
	for client := range clients {
		running.Go(func() {
			for range sleep.Ticks(n.t.Context(), interval) {
				request(db, client)
			}
		})
	}
	n.t.Cleanup(func() {
		db.Close()
		running.Wait()
	})
}

// useSlowStore gives a node a Redis store behind a slow link.
func useSlowStore(t *testing.T, n *node, roundTrip time.Duration) {
	t.Helper()
	link, err := delayproxy.Start("127.0.0.1:0", testenv.Redis().Start(t).Addr, roundTrip)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { link.Close() })
	n.args = append(n.args, "--store", "redis://"+link.Addr().String())
}

func TestDashboardShowsAHealthyClusterAndAMissingNode(t *testing.T) {
	t.Parallel()
	nodes := newNodes(t, 3)
	for _, n := range nodes {
		n.args = append(n.args, onDisk(t.TempDir())...)
	}
	d := startDashboard(t, nodes...)
	n := nodes[0]
	keepRequesting(n, 1, 100*time.Millisecond, func(*redis.Client, int) {
		send(http.MethodPut, n.key("k"), "v")
		send(http.MethodGet, n.url("/v1/keys"), "")
		send(http.MethodPost, n.url("/v1/txn"), twoKeyTxn)
	})
	const wait = 3 * time.Second
	keepRequesting(n, 1, time.Millisecond, func(db *redis.Client, _ int) { db.BLPop(t.Context(), wait, "empty") })
	keepRequesting(n, 1, time.Millisecond, func(*redis.Client, int) {
		sendBy(&http.Client{Timeout: wait}, http.MethodGet, n.url("/v1/watch?key=quiet"), "")
	})
	for _, p := range d.Panels {
		awaitEvery(t, statusInterval, 3*time.Minute, func() error {
			lines, err := d.lines(p)
			if listsFaults := p.FieldConfig.Defaults.NoValue == "None"; err == nil && len(lines) == 0 && !listsFaults {
				return fmt.Errorf("the panel %q is empty", p.Title)
			}
			return err
		})
	}
	d.awaitLine("HTTP latency", "GET /v1/keys, p99", 0, orMore)
	d.awaitLine("HTTP latency", "POST /v1/txn, p99", 0, orMore)
	// Blocked commands and watches do not count as slow.
	d.awaitLine("Redis latency", "blpop", 0, wait.Seconds()/2)
	d.awaitLine("p99 latency", "", 0, wait.Seconds()/2)

	nodes[2].signal(sigStop)
	d.awaitLine("Nodes", "n3", 0, 0)
	d.awaitAlert("ThunderDBMemberDown")
}

func TestDashboardShowsSlowScriptsAndTheirExecutor(t *testing.T) {
	t.Parallel()
	n := newNodes(t, 1)[0]
	d := startDashboard(t, n)
	d.awaitLine("Executor load", "n1", 0, 0.1)
	keepRequesting(n, 3, time.Millisecond, func(db *redis.Client, _ int) {
		db.Eval(t.Context(), "redis.call('incr', KEYS[1]) for i = 1, 5e6 do end return redis.call('incr', KEYS[2])", []string{"a", "b"})
	})
	d.awaitLine("Executor load", "n1", 0.9, 1.1)
	d.awaitLine("Redis latency", "eval", 0.1, orMore)
	d.awaitLine("p99 latency", "", 0.1, orMore)
	d.awaitAlert("ThunderDBExecutorSaturated n1")
}

func TestDashboardShowsAnExecutorThatWaitsForItsStore(t *testing.T) {
	t.Parallel()
	n := newNodes(t, 1)[0]
	useSlowStore(t, n, 100*time.Millisecond)
	d := startDashboard(t, n)
	keepRequesting(n, 20, time.Millisecond, func(*redis.Client, int) {
		sleep.For(t.Context(), rand.N(time.Second)) // Clients in lockstep would share a batch, and not wait.
		send(http.MethodPost, n.url("/v1/txn"), twoKeyTxn)
	})
	d.awaitLine("HTTP latency", "POST /v1/txn, p99", 0.1, orMore)
	d.awaitLine("Executor load", "n1", 0.9, 1.1)
	d.awaitLine("Wait for the executor", "all clients", 0.1, orMore)
	d.awaitAlert("ThunderDBExecutorSaturated n1")
}

func TestDashboardShowsASlowStoreAndItsNode(t *testing.T) {
	t.Parallel()
	nodes := newNodes(t, 3)
	useSlowStore(t, nodes[0], 100*time.Millisecond)
	for _, n := range nodes[1:] {
		n.args = append(n.args, onDisk(t.TempDir())...)
	}
	d := startDashboard(t, nodes...)
	d.awaitLine("Store write latency", "n1", 0.1, orMore)
	d.awaitLine("Overloaded and slow nodes", "n1, slow", 1, 1)
	d.awaitLine("Overloaded and slow nodes", "n2, slow", 0, 0)
	d.awaitAlert("ThunderDBSlowNode n1")
}

func TestDashboardAndProfilesShowWaitsForMemory(t *testing.T) {
	t.Parallel()
	n := newNodes(t, 1)[0]
	pprof := buildPprof(t)
	n.inside = []string{"env", "GOMEMLIMIT=256MiB"}
	d := startDashboard(t, n)
	d.awaitLine("Memory waits", "n1", 0, 0)
	keepRequesting(n, 16, time.Millisecond, func(db *redis.Client, client int) {
		db.Eval(t.Context(), "local s = string.rep('x', 1e7) for i = 1, 2e6 do end return #s", []string{fmt.Sprint(client), "shared"})
	})
	d.awaitLine("Memory waits", "n1", 0.5, orMore)
	d.awaitAlert("ThunderDBMemoryWaits n1")
	wantProfiles(t, pprof, n)
}

// It is not parallel, because the overloaded node must answer within pprof's default timeout.
func TestDashboardAndProfilesShowOverload(t *testing.T) {
	n := newNodes(t, 1)[0]
	pprof := buildPprof(t)
	n.inside = []string{"env", "GOMAXPROCS=1"}
	d := startDashboard(t, n)
	d.awaitLine("Overloaded and slow nodes", "n1, overloaded", 0, 0)
	impatient := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 2000}, Timeout: 2 * time.Second}
	keepRequesting(n, 2000, 100*time.Millisecond, func(*redis.Client, int) {
		sendBy(impatient, http.MethodPost, n.url("/v1/command"), `["EVAL", "for i = 1, 1e5 do end return redis.call('incr', KEYS[1])", "2", "a", "b"]`)
	})
	d.awaitLine("Overloaded and slow nodes", "n1, overloaded", 1, 1)
	d.awaitLine("Admission queue", "n1", 1, orMore)
	d.awaitLine("Shed requests", "n1, abandoned", 1, orMore)
	d.awaitAlert("ThunderDBOverloaded")
	wantProfiles(t, pprof, n)
}

// buildPprof returns the path of go tool pprof. Go compiles it on first use, which would take minutes beside a load.
func buildPprof(t *testing.T) string {
	t.Helper()
	return strings.TrimSpace(output(t, nil, "go", "tool", "-n", "pprof"))
}

// wantProfiles checks that go tool pprof finds the scripts that keep a node busy, its memory and its goroutines.
func wantProfiles(t *testing.T, pprof string, n *node) {
	t.Helper()
	for profile, want := range map[string]string{"profile?seconds=2": "lua", "heap": "inuse_space", "goroutine": "httpapi"} {
		cmd := exec.Command(pprof, "-top", "-nodefraction=0", n.url("/debug/pprof/"+profile))
		cmd.Env = append(os.Environ(), "PPROF_TMPDIR="+t.TempDir())
		if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), want) {
			t.Errorf("go tool pprof does not show %q in %s: %v\n%s", want, profile, err, out)
		}
	}
}
