package memcachekv

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/test/testkit/testenv"
)

// owner repeatedly writes its own keys and reads them back. A read must return a miss, the last acknowledged write,
// or a later write that failed.
type owner struct {
	st    *Store
	name  string
	keys  int
	size  int // minimum size of a value
	acked []int
	tried []int

	writes, hits, misses, failures atomic.Int64
}

func newOwner(st *Store, name string, keys, size int) *owner {
	return &owner{st: st, name: name, keys: keys, size: size, acked: make([]int, keys), tried: make([]int, keys)}
}

func (o *owner) entry(k, n int) kv.Entry {
	e := entry(fmt.Sprintf("%s/%d", o.name, k), n)
	e.Value = append(e.Value, strings.Repeat(".", o.size)...)
	return e
}

// round writes all keys, in batches or alone, and reads them.
func (o *owner) round(n int) error {
	ctx := context.Background()
	batch := 1 + n%17
	for k := 0; k < o.keys; k += batch {
		var entries []kv.Entry
		for i := k; i < min(k+batch, o.keys); i++ {
			entries = append(entries, o.entry(i, n))
			o.tried[i] = n
		}
		done := make([]kv.Applied, len(entries))
		err := o.st.Apply(ctx, entries, done)
		if err != nil && !errors.Is(err, kv.ErrUnavailable) {
			return err
		}
		for i := range entries {
			if done[i].Held == at(n) {
				o.acked[k+i] = n
				o.writes.Add(1)
			} else if err == nil {
				return fmt.Errorf("%v is held after write %d", done[i].Held, n)
			}
		}
		if err != nil {
			o.failures.Add(1)
		}
	}
	for k := range o.keys {
		if err := o.read(k); err != nil {
			return err
		}
	}
	return nil
}

func (o *owner) read(k int) error {
	e := o.entry(k, 0)
	got, err := o.st.Get(context.Background(), e.Key, nil)
	switch {
	case errors.Is(err, kv.ErrNotFound):
		o.misses.Add(1)
	case errors.Is(err, kv.ErrUnavailable):
		o.failures.Add(1)
	case err != nil:
		return err
	default:
		n := int(got.Version.Time - at(0).Time)
		want := o.entry(k, n)
		if n < o.acked[k] || n > o.tried[k] || string(got.Value) != string(want.Value) {
			return fmt.Errorf("%s is %.40q of write %d, acknowledged %d, tried %d", e.Key, got.Value, n, o.acked[k], o.tried[k])
		}
		o.hits.Add(1)
	}
	return nil
}

// run does rounds until done is closed.
func (o *owner) run(t *testing.T, group *sync.WaitGroup, done <-chan struct{}) {
	group.Go(func() {
		for n := 1; ; n++ {
			select {
			case <-done:
				return
			default:
			}
			if err := o.round(n); err != nil {
				t.Error(err)
				return
			}
		}
	})
}

func TestStoreRecoversFromServerRestartsUnderLoad(t *testing.T) {
	t.Parallel()
	servers := []*testenv.Server{startMemcached(t), startMemcached(t), startMemcached(t)}
	st := open(t, Options{}, servers[0].Addr, servers[1].Addr, servers[2].Addr)
	if err := st.SaveMeta(context.Background(), "id", []byte("me")); err != nil {
		t.Fatal(err)
	}
	var group sync.WaitGroup
	done := make(chan struct{})
	var owners []*owner
	for i := range 4 {
		o := newOwner(st, fmt.Sprint("owner", i), 50, 10)
		o.run(t, &group, done)
		owners = append(owners, o)
	}
	rises := func(count func(*owner) int64) func() bool {
		var before []int64
		for _, o := range owners {
			before = append(before, count(o))
		}
		return func() bool {
			for i, o := range owners {
				if count(o) <= before[i] && !t.Failed() {
					return false
				}
			}
			return true
		}
	}
	for i, mc := range servers {
		eventually(t, "entries are read", rises(func(o *owner) int64 { return o.hits.Load() }))
		still := newOwner(st, "still", 30, 10) // writes nothing meanwhile
		if err := still.round(i + 1); err != nil || still.hits.Load() != 30 {
			t.Errorf("round = %v with %d hits; want nil with 30", err, still.hits.Load())
		}
		mc.Kill()
		eventually(t, "calls fail", rises(func(o *owner) int64 { return o.failures.Load() }))
		mc.Restart(t)
		eventually(t, "all goes on", rises(func(o *owner) int64 { return o.writes.Load() + o.hits.Load() }))
		for k := range still.keys {
			if e := still.entry(k, i+1); st.server(e.Key).index == i {
				expectNone(t, st, string(e.Key))
			} else {
				expect(t, st, e)
			}
		}
	}
	close(done)
	group.Wait()
	for _, o := range owners {
		failed := o.failures.Load()
		if err := o.round(1_000_000); err != nil || o.failures.Load() > failed {
			t.Errorf("round after all restarts = %v with %d failed calls; want no failures", err, o.failures.Load()-failed)
		}
	}
	if data, err := st.LoadMeta(context.Background(), "id"); string(data) != "me" {
		t.Errorf("LoadMeta = %q, %v; want \"me\"", data, err)
	}
	st.Close()
	again := open(t, Options{Namespace: st.opts.Namespace}, st.addrs...)
	if data, err := again.LoadMeta(context.Background(), "id"); string(data) != "me" {
		t.Errorf("LoadMeta after reopening = %q, %v; want \"me\", restored to the restarted first server", data, err)
	}
	for _, o := range owners {
		for k := range o.keys {
			expect(t, again, o.entry(k, 1_000_000))
		}
	}
}

// They must not be reported as missing.
func TestOnlyKeysOnADownServerAreUnavailable(t *testing.T) {
	t.Parallel()
	servers := []*testenv.Server{startMemcached(t), startMemcached(t)}
	st := open(t, Options{}, servers[0].Addr, servers[1].Addr)
	ctx := context.Background()
	var keys [][]byte
	var entries []kv.Entry
	for i := range 300 {
		entries = append(entries, entry(fmt.Sprint("k", i), 1))
		keys = append(keys, entries[i].Key)
	}
	put(t, st, entries...)
	servers[1].Kill()

	found, errs := make([]kv.Entry, len(keys)), make([]error, len(keys))
	st.GetBatch(ctx, keys, found, errs)
	newer := make([]kv.Entry, len(keys))
	for i, key := range keys {
		newer[i] = entry(string(key), 2)
		switch st.server(key).index {
		case 0:
			if errs[i] != nil || string(found[i].Value) != string(entries[i].Value) {
				t.Errorf("GetBatch of %s = %.20q, %v; want %q", key, found[i].Value, errs[i], entries[i].Value)
			}
		case 1:
			if !errors.Is(errs[i], kv.ErrUnavailable) || errors.Is(errs[i], kv.ErrNotFound) || !strings.Contains(errs[i].Error(), servers[1].Addr) {
				t.Errorf("GetBatch of %s, whose server is down: %v; want ErrUnavailable with the server's address", key, errs[i])
			}
		}
	}
	for _, key := range keys[:20] {
		if _, err := st.Get(ctx, key, nil); (err == nil) != (st.server(key).index == 0) || errors.Is(err, kv.ErrNotFound) {
			t.Errorf("Get of %s on server %d: %v; want success on server 0, and an error other than ErrNotFound on server 1",
				key, st.server(key).index, err)
		}
		if st.server(key).index == 1 {
			break // Each failing call is slow.
		}
	}
	done := make([]kv.Applied, len(keys))
	if err := st.Apply(ctx, newer, done); !errors.Is(err, kv.ErrUnavailable) || !strings.Contains(err.Error(), servers[1].Addr) {
		t.Errorf("Apply = %v; want ErrUnavailable with the down server's address", err)
	}
	for i, key := range keys {
		want := at(2)
		if st.server(key).index == 1 {
			want = kv.Version{}
		}
		if done[i].Held != want {
			t.Errorf("Apply reported Held = %v for %s; want %v", done[i].Held, key, want)
		}
	}
	if err := st.Apply(ctx, newer[:1], nil); (err == nil) != (st.server(keys[0]).index == 0) {
		t.Errorf("Apply of one entry = %v; want success exactly if its server is up", err)
	}
}

func TestCallsToAHungServerEndOnTimeoutOrCancellation(t *testing.T) {
	t.Parallel()
	mc := startMemcached(t)
	st := open(t, Options{}, mc.Addr)
	put(t, st, entry("k", 1))
	patient := open(t, Options{Timeout: time.Hour}, mc.Addr)
	patient.stopRenewals() // Renewals would block too.
	setTimeout(st, 600*time.Millisecond)
	pause(t, mc)
	calls := map[string]func(ctx context.Context) error{
		"Get": func(ctx context.Context) error {
			_, err := st.Get(ctx, []byte("k"), nil)
			return err
		},
		"Apply": func(ctx context.Context) error { return st.Apply(ctx, []kv.Entry{entry("k", 2)}, nil) },
		"a batch": func(ctx context.Context) error {
			return st.Apply(ctx, []kv.Entry{entry("k", 2), entry("k2", 2)}, nil)
		},
		"GetBatch": func(ctx context.Context) error {
			errs := make([]error, 1)
			st.GetBatch(ctx, [][]byte{[]byte("k")}, make([]kv.Entry, 1), errs)
			return errs[0]
		},
		"SaveMeta": func(ctx context.Context) error { return st.SaveMeta(ctx, "id", nil) },
		"Purge": func(ctx context.Context) error {
			return st.Purge(ctx, []kv.Ref{{Key: []byte("k"), Version: at(9)}}, nil)
		},
	}
	var group sync.WaitGroup
	for name, call := range calls {
		group.Go(func() {
			if err := call(context.Background()); !errors.Is(err, kv.ErrUnavailable) || !strings.Contains(err.Error(), mc.Addr) {
				t.Errorf("%s on a hung server = %v; want ErrUnavailable with the server's address", name, err)
			}
		})
	}
	group.Wait()

	// This store's timeout is an hour, so only cancellation ends its call.
	ctx, cancel := context.WithCancel(context.Background())
	got := make(chan error, 1)
	go func() {
		_, err := patient.Get(ctx, []byte("k"), nil)
		got <- err
	}()
	eventually(t, "the call is waiting", func() bool { return inUse(patient.servers[0]) == 1 })
	cancel()
	select {
	case err := <-got:
		if !errors.Is(err, kv.ErrUnavailable) || !errors.Is(err, context.Canceled) {
			t.Errorf("Get with a context that is cancelled: %v; want ErrUnavailable and context.Canceled", err)
		}
	case <-time.After(time.Minute):
		t.Error("Get does not end with its context")
	}
	if err := mc.Process.Signal(sigCont); err != nil {
		t.Fatal(err)
	}
	setTimeout(st, time.Hour)
	for name, call := range calls {
		if err := call(context.Background()); err != nil {
			t.Errorf("%s after the server resumed = %v; want nil", name, err)
		}
	}
	expect(t, st, entry("k", 2))
}

// Close has to wait for the call in progress.
func TestCloseDuringACallLeavesNoConnectionOpen(t *testing.T) {
	t.Parallel()
	mc := startMemcached(t)
	st := open(t, Options{}, mc.Addr)
	setTimeout(st, 300*time.Millisecond)
	pause(t, mc)
	var group sync.WaitGroup
	var timedOut atomic.Bool // On a slow machine, the call may time out before the test sees it wait.
	group.Go(func() {
		st.Get(context.Background(), []byte("k"), nil)
		timedOut.Store(true)
	})
	eventually(t, "the call is waiting", func() bool { return inUse(st.servers[0]) > 0 || timedOut.Load() })
	if err := st.Close(); err != nil {
		t.Error(err)
	}
	if n := len(st.servers[0].open); n > 0 {
		t.Errorf("%d connections are open after Close", n)
	}
	group.Wait()
}

func TestGetSurvivesAPoolOfStaleConnectionsAfterARestart(t *testing.T) {
	t.Parallel()
	mc := startMemcached(t)
	st := open(t, Options{}, mc.Addr)
	var opened func(n int) error
	opened = func(n int) error {
		if n == 0 {
			return nil
		}
		return st.servers[0].do(context.Background(), func(*conn) error { return opened(n - 1) })
	}
	if err := opened(maxConns); err != nil {
		t.Fatal(err)
	}
	st.stopRenewals() // A renewal would detect the restart first.
	mc.Kill()
	mc.Restart(t)
	expectNone(t, st, "k")
}

// A call must not continue halfway on a redialed connection, which is unchecked and may lead to another server.
func TestCallStartsOverIfItsConnectionCloses(t *testing.T) {
	t.Parallel()
	st := open(t, Options{}, sharedServers(t, 1)...)
	calls := 0
	err := st.servers[0].do(context.Background(), func(c *conn) error {
		calls++
		if calls > 1 {
			return nil
		}
		c.Close()
		_, err := c.get("k")
		return err
	})
	if err != nil || calls != 2 {
		t.Errorf("do called the function %d times and returned %v; want 2 calls and nil", calls, err)
	}
}

func TestApplyConfirmsNothingIfTheConnectionBreaks(t *testing.T) {
	t.Parallel()
	r := newRelay(t, startMemcached(t).Addr)
	st := open(t, Options{}, r.Addr().String())
	put(t, st, entry("k1", 1))
	cut := func(data []byte) bool { return bytes.Contains(data, []byte(cutHere+"=")) }
	r.cut.Store(&cut)
	done := []kv.Applied{{Held: at(9)}, {Held: at(9)}}
	err := st.Apply(context.Background(), []kv.Entry{entry("k1", 2), entry("k2 "+cutHere, 2)}, done)
	if !errors.Is(err, kv.ErrUnavailable) || done[0] != (kv.Applied{}) || done[1] != (kv.Applied{}) {
		t.Errorf("Apply = %v, %v; want empty results and ErrUnavailable", done, err)
	}
	r.cut.Store(nil)
	expect(t, st, entry("k1", 1)) // the write came no further than the relay
	put(t, st, entry("k1", 2), entry("k2 "+cutHere, 2))
	expect(t, st, entry("k1", 2))
}

func TestStoreDetectsAFlushAndKeepsLaterWrites(t *testing.T) {
	t.Parallel()
	mc := startMemcached(t)
	st := open(t, Options{}, mc.Addr)
	mark := st.servers[0].mark.Load()
	put(t, st, entry("k", 1))
	if err := st.SaveMeta(context.Background(), "id", []byte("me")); err != nil {
		t.Fatal(err)
	}
	c := dialed(t, mc.Addr)
	c.send("flush_all\r\n")
	if line, err := c.readLine(); string(line) != "OK" {
		t.Fatalf("flush_all: %q, %v; want OK", line, err)
	}
	expectNone(t, st, "k")
	eventually(t, "the server has a new mark", func() bool { return *st.servers[0].mark.Load() != *mark })
	put(t, st, entry("k", 2))
	st.Close()
	st = open(t, Options{Namespace: st.opts.Namespace}, mc.Addr)
	expect(t, st, entry("k", 2))
	if data, err := st.LoadMeta(context.Background(), "id"); string(data) != "me" {
		t.Errorf("LoadMeta = %q, %v; want \"me\"", data, err)
	}
}

// A server restarts while the store is closed. If it is the first, all entries and the metadata are lost. Otherwise
// only its own entries are.
func TestReopenLosesEverythingOnlyIfTheFirstServerRestarted(t *testing.T) {
	t.Parallel()
	servers := []*testenv.Server{startMemcached(t), startMemcached(t)}
	st := open(t, Options{}, servers[0].Addr, servers[1].Addr)
	fill := func() {
		for i := range 50 {
			put(t, st, entry(fmt.Sprint("k", i), 1))
		}
		if err := st.SaveMeta(context.Background(), "id", []byte("me")); err != nil {
			t.Fatal(err)
		}
	}
	for flushed := range servers {
		fill()
		st.Close()
		servers[flushed].Kill()
		servers[flushed].Restart(t)
		st = open(t, Options{Namespace: st.opts.Namespace}, st.addrs...)
		for i := range 50 {
			e := entry(fmt.Sprint("k", i), 1)
			if flushed == 0 || st.server(e.Key).index == flushed {
				expectNone(t, st, string(e.Key))
			} else {
				expect(t, st, e)
			}
		}
		if _, err := st.LoadMeta(context.Background(), "id"); errors.Is(err, kv.ErrNotFound) != (flushed == 0) {
			t.Errorf("LoadMeta after server %d restarted = %v; want ErrNotFound for server 0 only", flushed, err)
		}
	}
}

// relay is a TCP proxy whose target can be changed.
type relay struct {
	net.Listener
	mu    sync.Mutex // guards what follows
	to    string
	conns []net.Conn
	group sync.WaitGroup
	cut   atomic.Pointer[func([]byte) bool] // reports whether to close the connection instead of forwarding the data
}

const cutHere = "cut here"

func newRelay(t *testing.T, to string) *relay {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	r := &relay{Listener: l, to: to}
	r.group.Go(func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			r.serve(conn)
		}
	})
	t.Cleanup(func() {
		l.Close()
		r.lead(to)
		r.group.Wait()
	})
	return r
}

func (r *relay) serve(conn net.Conn) {
	r.mu.Lock()
	defer r.mu.Unlock()
	server, err := net.Dial("tcp", r.to)
	if err != nil {
		conn.Close()
		return
	}
	r.conns = append(r.conns, conn, server)
	for _, pair := range [...][2]net.Conn{{conn, server}, {server, conn}} {
		r.group.Go(func() {
			defer pair[0].Close()
			buf := make([]byte, 64<<10)
			for {
				n, err := pair[1].Read(buf)
				if cut := r.cut.Load(); err != nil || cut != nil && (*cut)(buf[:n]) {
					return
				}
				if _, err := pair[0].Write(buf[:n]); err != nil {
					return
				}
			}
		})
	}
}

// lead closes all connections and forwards new ones to the given address.
func (r *relay) lead(to string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.to = to
	for _, conn := range r.conns {
		conn.Close()
	}
	r.conns = nil
}

// An address points to another server for a while, and then to the original again. The store is either open or closed
// during each switch.
func TestStaleEntriesOfAReturningServerStayHidden(t *testing.T) {
	t.Parallel()
	home, old, other := startMemcached(t), startMemcached(t), startMemcached(t)
	for _, closed := range []bool{false, true} {
		r := newRelay(t, old.Addr)
		st := open(t, Options{}, home.Addr, r.Addr().String())
		key := "k"
		for i := 0; st.server([]byte(key)).index != 1; i++ {
			key = fmt.Sprint("k", i)
		}
		lead := func(to string) {
			if closed {
				st.Close()
			}
			r.lead(to)
			if closed {
				st = open(t, Options{Namespace: st.opts.Namespace}, st.addrs...)
			}
		}
		put(t, st, entry(key, 1))
		lead(other.Addr)
		expectNone(t, st, key)
		put(t, st, entry(key, 2))
		expect(t, st, entry(key, 2))
		lead(old.Addr)
		expectNone(t, st, key) // The first write must not reappear.
		lead(other.Addr)
		expectNone(t, st, key)
		put(t, st, entry(key, 3))
		expect(t, st, entry(key, 3))
	}
}

// The record is on the first server, which is down.
func TestReplacedServerIsUnavailableUntilItsMarkIsRecorded(t *testing.T) {
	t.Parallel()
	home, one, other := startMemcached(t), startMemcached(t), startMemcached(t)
	r := newRelay(t, one.Addr)
	st := open(t, Options{}, home.Addr, r.Addr().String())
	var entries []kv.Entry
	for i := 0; len(entries) < 4; i++ {
		if e := entry(fmt.Sprint("k", i), 1); st.server(e.Key).index == 1 {
			entries = append(entries, e)
		}
	}
	put(t, st, entries...)
	home.Kill()
	r.lead(other.Addr)
	for _, e := range entries {
		if _, err := st.Get(context.Background(), e.Key, nil); !errors.Is(err, kv.ErrUnavailable) {
			t.Errorf("Get while the record is out of reach: %v; want ErrUnavailable", err)
		}
	}
	home.Restart(t)
	for _, e := range entries {
		expectNone(t, st, string(e.Key))
	}
}
