package memcachekv

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/test/testkit/testenv"
)

// shared holds the servers for tests that inject no faults.
var shared struct {
	mu      sync.Mutex // guards running
	running []*testenv.Server
}

func TestMain(m *testing.M) {
	timelimit.Relax()
	code := m.Run()
	for _, mc := range shared.running {
		mc.Close()
	}
	if code == 0 {
		if err := goleak.Find(); err != nil {
			fmt.Fprintln(os.Stderr, err)
			code = 1
		}
	}
	os.Exit(code)
}

// sharedServers returns the first count of the shared servers' addresses.
func sharedServers(t testing.TB, count int) []string {
	t.Helper()
	shared.mu.Lock()
	defer shared.mu.Unlock()
	var addrs []string
	for i := range count {
		if i == len(shared.running) {
			program := testenv.Memcached("-m", "2048")
			program.Need(t)
			mc, err := program.StartShared()
			if err != nil {
				t.Fatal(err)
			}
			shared.running = append(shared.running, mc)
		}
		addrs = append(addrs, shared.running[i].Addr)
	}
	return addrs
}

// startMemcached starts a server of the test's own.
func startMemcached(t testing.TB, args ...string) *testenv.Server {
	t.Helper()
	return testenv.Memcached(args...).Start(t)
}

// pause suspends the process, and returns when all its threads have stopped.
func pause(t testing.TB, mc *testenv.Server) {
	t.Helper()
	if err := mc.Process.Signal(sigStop); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the server stands still", func() bool {
		tasks, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", mc.Process.Pid))
		for _, task := range tasks {
			stat, rerr := os.ReadFile(task)
			if _, state, _ := strings.Cut(string(stat), ") "); rerr != nil || !strings.HasPrefix(state, "T") {
				return false
			}
		}
		return err == nil
	})
}

// probed waits until a server answers, and returns its settings.
func probed(ctx context.Context, addr string) (settings, error) {
	opts := Options{Timeout: 2 * time.Minute, Waits: func(error) {}}
	srv := newServer(&Store{opts: opts}, 0, addr)
	defer srv.close()
	err := srv.probe(ctx)
	return srv.settings, err
}

// dialed returns a connection of the test's own.
func dialed(t testing.TB, addr string) *conn {
	t.Helper()
	c, err := dial(context.Background(), addr, time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

// set writes an item directly to a server, unconditionally.
func set(t testing.TB, addr, name, value string) {
	t.Helper()
	c := dialed(t, addr)
	c.send("set ", name, " 0 0 ", strconv.Itoa(len(value)), "\r\n", value, "\r\n")
	if err := c.readDone(); err != nil {
		t.Fatal(err)
	}
}

// unset removes an item from a server, if it is there.
func unset(t testing.TB, addr, name string) {
	t.Helper()
	c := dialed(t, addr)
	c.send("md ", name, "\r\n")
	if err := c.readDone(); err != nil && !errors.Is(err, errChanged) {
		t.Fatal(err)
	}
}

// inUse returns how many connections to a server are being used by calls.
func inUse(srv *server) int { return len(srv.open) - len(srv.idle) }

func urlOf(addrs ...string) string { return scheme + strings.Join(addrs, ",") }

// unique returns a namespace that no other test has.
func unique() string { return "test " + rand.Text() }

// open opens a store, of a namespace of its own unless opts says otherwise, and
// closes it when the test ends.
func open(t testing.TB, opts Options, addrs ...string) *Store {
	t.Helper()
	if opts.Namespace == "" {
		opts.Namespace = unique()
	}
	st, err := Open(context.Background(), urlOf(addrs...), opts)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { st.Close() })
	return st
}

// neverWaits returns an Options.Waits for a store that must open at the first try.
func neverWaits(t testing.TB) func(error) {
	return func(cause error) { t.Errorf("Open has to wait: %v", cause) }
}

// setTimeout changes the timeout of a store that has no call in progress. It also stops the renewal of the
// store's leases, which reads the timeout.
func setTimeout(st *Store, timeout time.Duration) {
	st.stopRenewals()
	st.opts.Timeout = timeout
}

// at returns the version n ticks after a fixed base time.
func at(n int) kv.Version { return kv.Version{Time: 1<<40 + uint64(n), Node: 1} }

func entry(key string, n int) kv.Entry {
	return kv.Entry{Key: []byte(key), Value: fmt.Appendf(nil, "%s=%d", key, n), Version: at(n), ContentType: "text/plain"}
}

func put(t testing.TB, st *Store, entries ...kv.Entry) {
	t.Helper()
	if err := st.Apply(context.Background(), entries, nil); err != nil {
		t.Fatal(err)
	}
}

// eventually waits until cond returns true. what describes the condition in the failure message.
func eventually(t testing.TB, what string, cond func() bool) {
	t.Helper()
	for deadline := time.Now().Add(2 * time.Minute); !cond(); time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting until %s", what)
		}
	}
}

// expect fails the test unless the store holds want.
func expect(t testing.TB, st *Store, want kv.Entry) {
	t.Helper()
	got, err := st.Get(context.Background(), want.Key, nil)
	if err != nil || string(got.Value) != string(want.Value) || got.Version != want.Version || got.Deleted != want.Deleted {
		t.Errorf("Get(%.20q) = %.40q of version %v, %v, want %.40q of %v", want.Key, got.Value, got.Version, err, want.Value, want.Version)
	}
}

func expectNone(t testing.TB, st *Store, key string) {
	t.Helper()
	if got, err := st.Get(context.Background(), []byte(key), nil); !errors.Is(err, kv.ErrNotFound) {
		t.Errorf("Get(%.20q) = %.40q, %v, want ErrNotFound", key, got.Value, err)
	}
}
