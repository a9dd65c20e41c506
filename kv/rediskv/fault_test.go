package rediskv

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gomodule/redigo/redis"

	"github.com/thunderdb/thunderdb/internal/store/keyhash"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/test/testkit/testenv"
)

// load runs writers that write their own keys as fast as they can while a test injects faults.
type load struct {
	store  *Store
	bound  time.Duration // timeout of each call
	group  sync.WaitGroup
	done   chan struct{}
	acked  []atomic.Int64 // by writer, how many writes were acknowledged
	failed atomic.Int64   // how many writes met kv.ErrUnavailable
}

func startLoad(t *testing.T, store *Store, bound time.Duration) *load {
	const writers = 4
	l := &load{store: store, bound: bound, done: make(chan struct{}), acked: make([]atomic.Int64, writers)}
	for w := range writers {
		l.group.Go(func() {
			for n := int64(1); ; n++ {
				select {
				case <-l.done:
					return
				default:
				}
				if err := l.write(w, n); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	return l
}

// loadEntries returns the nth batch of writer w. It overwrites the writer's fixed key and adds a new key.
func loadEntries(w int, n int64) []kv.Entry {
	version := kv.Version{Time: uint64(n), Node: uint64(w)}
	return []kv.Entry{
		{Key: fmt.Appendf(nil, "w%d", w), Value: fmt.Append(nil, n), Version: version},
		{Key: fmt.Appendf(nil, "w%d-%d", w, n), Value: fmt.Append(nil, n), Version: version},
	}
}

// write retries until the batch is acknowledged. It would hang if Apply ignored its context, which
// TestCallsToAHungServerEndOnTimeoutOrCancellation checks.
func (l *load) write(w int, n int64) error {
	for {
		ctx, cancel := context.WithTimeout(context.Background(), l.bound)
		err := l.store.Apply(ctx, loadEntries(w, n), nil)
		cancel()
		switch {
		case err == nil:
			l.acked[w].Store(n)
			return nil
		case errors.Is(err, kv.ErrUnavailable):
			l.failed.Add(1)
		case !errors.Is(err, context.DeadlineExceeded): // On a busy machine, the deadline can pass before the call.
			return err
		}
		select {
		case <-l.done:
			return nil
		default:
		}
	}
}

// more waits until every writer has had some more writes acknowledged.
func (l *load) more(t *testing.T) {
	t.Helper()
	for w := range l.acked {
		before := l.acked[w].Load()
		until(t, "writes go on", func() bool { return t.Failed() || l.acked[w].Load() > before+5 })
	}
}

// fails waits until writes fail.
func (l *load) fails(t *testing.T) {
	t.Helper()
	before := l.failed.Load()
	until(t, "writes fail", func() bool { return t.Failed() || l.failed.Load() > before+3 })
}

// stop ends the load and checks that nothing acknowledged is missing.
func (l *load) stop(t *testing.T) {
	t.Helper()
	close(l.done)
	l.group.Wait()
	for w := range l.acked {
		var keys [][]byte
		for n := range l.acked[w].Load() {
			keys = append(keys, loadEntries(w, n+1)[1].Key)
		}
		last := loadEntries(w, int64(len(keys)))[0]
		keys = append(keys, last.Key)
		found, errs := make([]kv.Entry, len(keys)), make([]error, len(keys))
		l.store.GetBatch(context.Background(), keys, found, errs)
		for i, e := range found {
			n := min(i+1, len(keys)-1)
			if errs[i] != nil || e.Version.Time < uint64(n) || i < n && !bytes.Equal(e.Value, fmt.Append(nil, n)) {
				t.Fatalf("acknowledged write %d of writer %d is lost: GetBatch of %q = version %v, %v", n, w, keys[i], e.Version, errs[i])
			}
		}
	}
}

// The server syncs every write. Calls fail while it is down, and the store reconnects automatically.
func TestServerCrashUnderLoadLosesNoAcknowledgedWrite(t *testing.T) {
	t.Parallel()
	server := newServer(t, "--appendonly", "yes", "--appendfsync", "always")
	s := open(t, server.url(), Options{Partitions: 16})
	l := startLoad(t, s, 200*time.Millisecond)
	for range 3 {
		l.more(t)
		server.Kill()
		l.fails(t)
		if _, err := s.Get(context.Background(), []byte("w0"), nil); !errors.Is(err, kv.ErrUnavailable) || !strings.Contains(err.Error(), server.Addr) {
			t.Errorf("Get while the server is down: %v; want ErrUnavailable with the server's address", err)
		}
		if st, _ := s.count(context.Background(), 0); st.Entries != 0 {
			t.Errorf("count while the server is down: %+v; want no entries", st)
		}
		server.Restart(t)
	}
	l.more(t)
	l.stop(t)
	want := s.Stats(0)
	server.Kill()
	if got := s.Stats(0); got != want || got.Entries == 0 {
		t.Errorf("Stats while the server is down are %+v, not the last %+v", got, want)
	}
}

func TestScriptsAreReloadedAfterScriptFlush(t *testing.T) {
	t.Parallel()
	server := newServer(t)
	s := open(t, server.url(), Options{})
	l := startLoad(t, s, time.Minute)
	for range 20 {
		l.more(t)
		server.command(t, "SCRIPT", "FLUSH")
		if st, err := s.count(context.Background(), 0); err != nil || st.Entries == 0 {
			t.Errorf("count after SCRIPT FLUSH = %+v, %v; want some entries", st, err)
		}
		server.command(t, "SCRIPT", "FLUSH")
		if _, err := s.Expire(context.Background(), 0, 10); err != nil {
			t.Error(err)
		}
		server.command(t, "SCRIPT", "FLUSH")
		if err := s.SaveMeta(context.Background(), "name", nil); err != nil {
			t.Error(err)
		}
	}
	l.stop(t)
	if n := l.failed.Load(); n > 0 {
		t.Errorf("%d writes failed; want 0", n)
	}
}

func TestCallsReconnectAfterTheirConnectionsAreKilled(t *testing.T) {
	t.Parallel()
	server := newServer(t)
	s := open(t, server.url(), Options{})
	ctx := context.Background()
	for n := range 20 {
		server.command(t, "CLIENT", "KILL", "TYPE", "normal", "SKIPME", "yes")
		put(t, s, kv.Entry{Key: []byte("k"), Value: []byte("v"), Version: at(n)})
		server.command(t, "CLIENT", "KILL", "TYPE", "normal", "SKIPME", "yes")
		if got, err := s.Get(ctx, []byte("k"), nil); err != nil || got.Version != at(n) {
			t.Fatalf("Get after CLIENT KILL = version %v, %v; want version %d", got.Version, err, n)
		}
		server.command(t, "CLIENT", "KILL", "TYPE", "normal", "SKIPME", "yes")
		found, errs := make([]kv.Entry, 2), make([]error, 2)
		s.GetBatch(ctx, [][]byte{[]byte("k"), []byte("none")}, found, errs)
		if errs[0] != nil || !errors.Is(errs[1], kv.ErrNotFound) {
			t.Fatalf("GetBatch after CLIENT KILL = %v; want nil and ErrNotFound", errs)
		}
	}
}

func TestCallsToAHungServerEndOnTimeoutOrCancellation(t *testing.T) {
	t.Parallel()
	server := newServer(t)
	s := open(t, server.url(), Options{})
	patient := open(t, server.url(), Options{Timeout: time.Hour})
	put(t, s, kv.Entry{Key: []byte("k"), Version: at(1)})
	put(t, patient, kv.Entry{Key: []byte("k"), Version: at(1)})
	s.lease.stop() // its renewal reads the timeout
	s.timeout = 300 * time.Millisecond
	server.command(t, "CLIENT", "PAUSE", "3600000", "ALL")
	// Without a timeout, each of these calls would hang.
	if _, err := s.Get(context.Background(), []byte("k"), nil); !errors.Is(err, kv.ErrUnavailable) {
		t.Errorf("Get without a deadline: %v; want ErrUnavailable", err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Millisecond)
	defer cancel()
	if err := patient.Apply(ctx, []kv.Entry{{Key: []byte("k"), Version: at(2)}}, nil); !errors.Is(err, kv.ErrUnavailable) {
		t.Errorf("Apply with a deadline: %v; want ErrUnavailable", err)
	}
	ctx, stop := context.WithCancel(context.Background())
	stop()
	if err := patient.Apply(ctx, []kv.Entry{{Key: []byte("k"), Version: at(2)}}, nil); !errors.Is(err, context.Canceled) {
		t.Errorf("Apply that was cancelled: %v; want context.Canceled", err)
	}
	found, errs := make([]kv.Entry, 3*getWindow), make([]error, 3*getWindow)
	found[2*getWindow].Value = []byte("of the caller's last batch")
	s.GetBatch(context.Background(), slices.Repeat([][]byte{[]byte("k")}, 3*getWindow), found, errs)
	for i, err := range errs {
		if !errors.Is(err, kv.ErrUnavailable) || found[i].Value != nil {
			t.Fatalf("GetBatch = %+v, %v; want no value and ErrUnavailable", found[i], err)
		}
	}
	if !errors.Is(errs[3*getWindow-1], errs[getWindow]) { // Another request would have produced a distinct error.
		t.Error("GetBatch goes on asking a server that does not answer")
	}
	server.Kill() // or Close would wait for an answer
}

func TestStatsReturnTheLastCountsIfTheServerHangs(t *testing.T) {
	t.Parallel()
	server := newServer(t)
	s := open(t, server.url(), Options{Timeout: time.Hour, counting: defaultCounting})
	put(t, s, kv.Entry{Key: []byte("k"), Version: at(1)})
	want, err := s.count(context.Background(), 0)
	if err != nil || want.Keys != 1 {
		t.Fatalf("count = %+v, %v; want 1 key", want, err)
	}
	until(t, "there is an answer", func() bool { return s.Stats(0) == want })
	server.command(t, "CLIENT", "PAUSE", "3600000", "ALL")
	if got := s.Stats(0); got != want { // Without a timeout, this would hang.
		t.Errorf("Stats of a server that does not answer are %+v, not the last %+v", got, want)
	}
	server.Kill() // or Close would wait for an answer
}

// The scan must not appear to be complete.
func TestScanFailsIfTheServerIsFlushedMidway(t *testing.T) {
	t.Parallel()
	server := newServer(t)
	s := open(t, server.url(), Options{Partitions: 1})
	entries := make([]kv.Entry, 2*firstPage)
	for i := range entries {
		entries[i] = kv.Entry{Key: fmt.Appendf(nil, "%03d", i), Version: at(1)}
	}
	put(t, s, entries...)
	visited := 0
	err := s.Scan(context.Background(), 0, nil, func(*kv.Entry) bool {
		visited++
		if visited == 1 {
			server.command(t, "FLUSHALL")
		}
		return true
	})
	if visited != firstPage || !errors.Is(err, kv.ErrLost) {
		t.Errorf("after %d of %d entries, Scan = %v; want ErrLost after the first page", visited, len(entries), err)
	}
}

// A temporary refusal says nothing about the key.
func TestApplyIsUnavailableWhileTheServerIsAReplica(t *testing.T) {
	t.Parallel()
	server := newServer(t)
	s := open(t, server.url(), Options{})
	put(t, s, kv.Entry{Key: []byte("k"), Version: at(1)})
	port := testenv.UnusedPort(t)
	server.command(t, "REPLICAOF", "127.0.0.1", port) // READONLY from now on
	if err := s.Apply(context.Background(), []kv.Entry{{Key: []byte("k"), Version: at(2)}}, nil); !errors.Is(err, kv.ErrUnavailable) {
		t.Errorf("Apply to a replica: %v; want ErrUnavailable", err)
	}
	server.command(t, "REPLICAOF", "NO", "ONE")
	put(t, s, kv.Entry{Key: []byte("k"), Version: at(3)})
}

func TestSlotMigrationAndNodeCrashLoseNoAcknowledgedWrite(t *testing.T) {
	if testing.Short() {
		t.Skip("it moves slots of a Redis Cluster under load")
	}
	t.Parallel()
	testenv.Redis().Need(t)
	nodes, err := startCluster("--appendonly", "yes", "--appendfsync", "always", "--cluster-require-full-coverage", "no",
		"--cluster-node-timeout", "2000")
	if err != nil {
		t.Fatal(err)
	}
	for _, node := range nodes {
		t.Cleanup(node.Kill)
	}
	s := open(t, nodes[0].url()+","+nodes[1].Addr, Options{})
	l := startLoad(t, s, 200*time.Millisecond)
	l.more(t)
	for _, group := range s.layout.groups[:12] { // These are in the first node's third of the slots.
		moveSlot(t, keyhash.Slot(group), nodes[0], nodes[1])
	}
	l.more(t)
	nodes[1].Kill()
	l.fails(t)
	nodes[1].Restart(t)
	l.more(t)
	l.stop(t)
	var errs [2]error
	s.GetBatch(context.Background(), [][]byte{[]byte("w0"), []byte("nothing")}, make([]kv.Entry, 2), errs[:])
	if errs[0] != nil || !errors.Is(errs[1], kv.ErrNotFound) {
		t.Errorf("GetBatch = %v; want nil and ErrNotFound", errs)
	}
}

// moveSlot moves a slot of a Cluster as redis-cli does.
func moveSlot(t *testing.T, slot int, from, to *server) {
	t.Helper()
	fromID, toID := from.command(t, "CLUSTER", "MYID").Val(), to.command(t, "CLUSTER", "MYID").Val()
	to.command(t, "CLUSTER", "SETSLOT", slot, "IMPORTING", fromID)
	from.command(t, "CLUSTER", "SETSLOT", slot, "MIGRATING", toID)
	host, port, _ := strings.Cut(to.Addr, ":")
	for {
		keys, err := from.command(t, "CLUSTER", "GETKEYSINSLOT", slot, 100).Slice()
		if err != nil {
			t.Fatal(err)
		}
		if len(keys) == 0 {
			break
		}
		for _, key := range keys { // one by one, so that scripts meet a slot that is half here and half there
			from.command(t, "MIGRATE", host, port, key, 0, 300_000)
		}
	}
	to.command(t, "CLUSTER", "SETSLOT", slot, "NODE", toID)
	from.command(t, "CLUSTER", "SETSLOT", slot, "NODE", toID)
}

// The limits are the number of tries and the context's deadline.
func TestRetryRepeatsOnlyTransientErrorsWithinItsLimits(t *testing.T) {
	t.Parallel()
	s := &Store{}
	soon, cancel := context.WithTimeout(context.Background(), time.Millisecond)
	defer cancel()
	for name, c := range map[string]struct {
		ctx   context.Context
		errs  []error // of each try
		tries int
		fails bool
	}{
		"well":           {context.Background(), []error{nil}, 1, false},
		"lost twice":     {context.Background(), []error{io.EOF, redis.Error("LOADING"), nil}, 3, false},
		"lost for good":  {context.Background(), slices.Repeat([]error{io.EOF}, 99), tries, true},
		"refused":        {context.Background(), []error{redis.Error("NOPERM"), nil}, 1, true},
		"not found":      {context.Background(), []error{redis.ErrNil, nil}, 1, true},
		"soon no use":    {soon, []error{io.EOF, nil}, 1, true},
		"lost, then not": {context.Background(), []error{io.ErrUnexpectedEOF, kv.ErrCorrupt, nil}, 2, true},
	} {
		n := 0
		err := s.retry(c.ctx, func(context.Context) error {
			n++
			return c.errs[n-1]
		})
		if n != c.tries || (err != nil) != c.fails || !errors.Is(err, c.errs[n-1]) {
			t.Errorf("%s: retry made %d tries and returned %v; want %d tries and the result of the last", name, n, err, c.tries)
		}
	}
}

func TestOnlyTransientServerErrorsAreRetryable(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]bool{
		"LOADING Redis is loading the dataset in memory":    true,
		"READONLY You can't write against a read only":      true,
		"CLUSTERDOWN The cluster is down":                   true,
		"TRYAGAIN Multiple keys request during rehashing":   true,
		"ERR max number of clients reached":                 true,
		"MISCONF Redis is configured to save RDB":           true,
		"OOM command not allowed":                           false,
		"NOAUTH Authentication required.":                   false,
		"ERR unknown command":                               false,
		"WRONGTYPE Operation against a key holding":         false,
		"NOSCRIPT No matching script. Please use EVAL.":     false,
		"MOVED 3999 127.0.0.1:6381":                         true,
		"BUSY Redis is busy running a script. You can only": true,
	} {
		if got := retryable(redis.Error(text)); got != want {
			t.Errorf("retryable(%q) = %v; want %v", text, got, want)
		}
	}
	if retryable(redis.ErrNil) || retryable(kv.ErrFull) || retryable(nil) {
		t.Error("retryable = true for ErrNil, ErrFull or nil; want false")
	}
}
