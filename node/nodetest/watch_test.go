package nodetest

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	thunder "github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/service/watch"
	"github.com/thunderdb/thunderdb/txn"
	"github.com/thunderdb/thunderdb/txn/condtxn"
)

// mirror keeps a copy of the keys under "w/", and moves to the next node when its watch fails.
type mirror struct {
	mu       sync.Mutex
	values   map[string]string
	versions map[string]kv.Version
	log      []string
	nodes    []string
	stop     func() // may be called more than once
	// lostWrites, unless it is nil, reports whether keys may have returned to older versions.
	lostWrites func() bool
}

// moveTo replaces the nodes that the mirror tries.
func (m *mirror) moveTo(nodes []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.nodes = nodes
}

func (m *mirror) node(attempt int) string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.nodes[attempt%len(m.nodes)]
}

func (c *txnCluster) startMirror(cursor watch.Cursor, nodes ...string) *mirror {
	m := &mirror{values: map[string]string{}, versions: map[string]kv.Version{}, nodes: nodes}
	ctx, stop := context.WithCancel(context.Background())
	var running sync.WaitGroup
	m.stop = func() {
		stop()
		running.Wait()
	}
	c.t.Cleanup(m.stop)
	running.Go(func() {
		opts := watch.Options{Scope: watch.Scope{Key: "w/", Prefix: true}, Resume: true, Cursor: cursor}
		for i := 0; ctx.Err() == nil; i++ {
			if w, err := c.process(m.node(i)).Service.Watches.Watch(ctx, opts); err == nil {
				for err == nil {
					var events []watch.Event
					events, err = w.Next(ctx, nil)
					for _, e := range events {
						opts.Cursor = e.Cursor
						m.apply(c.t, e)
					}
				}
				w.Close()
			}
			time.Sleep(500 * time.Millisecond)
		}
	})
	c.Await("the mirror to sync", func() error { return m.logged("synced") })
	return m
}

func (m *mirror) apply(t testing.TB, e watch.Event) {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch c := e.Change; e.Kind {
	case thunder.EventResync:
		clear(m.values)
		if m.lostWrites != nil && m.lostWrites() {
			clear(m.versions)
		}
		m.log = append(m.log, "resync")
	case thunder.EventSynced:
		m.log = append(m.log, "synced")
	case thunder.EventDelete:
		if c.Cause == watch.CauseDeleted && c.Version.Written() {
			m.advance(t, c)
		}
		delete(m.values, string(c.Key))
		m.log = append(m.log, c.Cause+" "+string(c.Key))
	case thunder.EventPut:
		m.advance(t, c)
		m.values[string(c.Key)] = string(c.Value)
		m.log = append(m.log, fmt.Sprintf("put %s %s", c.Key, c.Value))
	}
}

func (m *mirror) advance(t testing.TB, c *watch.Change) {
	if last := m.versions[string(c.Key)]; c.Version.Compare(last) < 0 {
		t.Errorf("%s went back from %v to %v", c.Key, last, c.Version)
	}
	m.versions[string(c.Key)] = c.Version
}

func (m *mirror) events() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.log)
}

func (m *mirror) logged(event string) error {
	if log := m.events(); !slices.Contains(log, event) {
		return fmt.Errorf("no %q in %q", event, log)
	}
	return nil
}

// awaitEqual waits until the mirror equals a full listing with values, which is what an export sends.
func (c *txnCluster) awaitEqual(m *mirror, via string) {
	c.t.Helper()
	err := c.await(time.Second, func() error {
		want, err := c.List(via)
		maps.DeleteFunc(want, func(key, _ string) bool { return !strings.HasPrefix(key, "w/") })
		m.mu.Lock()
		defer m.mu.Unlock()
		if err == nil && !maps.Equal(m.values, want) {
			err = fmt.Errorf("the mirror has\n%v\nand the cluster\n%v", m.values, want)
		}
		return err
	})
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *txnCluster) runCondTxn(via, doc string) error {
	ctx, cancel := context.WithTimeout(c.t.Context(), c.opts.Timeout)
	defer cancel()
	return c.runCondTxnIn(ctx, via, doc)
}

func (c *txnCluster) runCondTxnIn(ctx context.Context, via, doc string) error {
	request, err := condtxn.Parse([]byte(doc), condtxn.Limits{Key: 1024, Value: 1024, Steps: 10, Read: 1024}, auth.Anonymous)
	if err != nil {
		c.t.Fatal(err)
	}
	_, err = request.Run(func(req txn.Request) ([]byte, error) { return c.process(via).layer.Do(ctx, req) })
	return err
}

func (c *txnCluster) putExpiring(via, key string, ttl time.Duration) error {
	e := kv.Entry{Key: []byte(key), Value: []byte(ttl.String()), Expires: time.Now().Add(ttl).UnixMilli()}
	return c.Do(c.t.Context(), via, &kv.Op{Verb: kv.Put, Entry: e}).Err
}

func TestWatchMirrorSurvivesFaults(t *testing.T) {
	t.Parallel()
	txnRounds(t, "round", Options{}, func(t *testing.T, c *txnCluster) {
		random, written := rand.New(rand.NewPCG(c.Seed(), 0)), 0
		write := func(via ...string) {
			for range 25 { // a write may fail; the mirror must match whatever became of it
				name, key, value := via[random.IntN(len(via))], fmt.Sprint("w/", random.IntN(30)), fmt.Sprint(random.Int())
				var err error
				switch random.IntN(5) {
				case 0:
					err = c.Delete(name, key, "")
				case 1:
					err = c.putExpiring(name, key, time.Duration(100+random.IntN(3000))*time.Millisecond)
				case 2:
					err = c.runCondTxn(name, fmt.Sprintf(`{"then":[{"op":"put","key":%q,"value":%q},{"op":"delete","key":"w/%d"}]}`, key, value, random.IntN(30)))
				default:
					err = c.Put(name, key, value, "")
				}
				c.Pass(5 * time.Millisecond)
				if err == nil {
					written++
				}
			}
		}
		write(three...)
		mirrors := []*mirror{c.startMirror(0, "n1", "n2", "n3"), c.startMirror(0, "n3")}
		check := func() {
			t.Helper()
			c.Pass(3 * time.Second) // all TTLs
			for _, m := range mirrors {
				c.awaitEqual(m, "n2")
			}
		}
		write(three...)
		c.Kill("n1")
		write("n2", "n3")
		check()
		c.Restart("n1")
		c.AwaitSettled()
		write(three...)
		c.Partition([]string{"n1", "n2"}, []string{"n3"})
		write("n1", "n2")
		c.Pass(12 * time.Second)
		c.Heal()
		check()
		c.Start("n4")
		write(three...)
		c.AwaitSettled()
		write("n2", "n4")
		check()
		for _, m := range mirrors {
			if log := m.events(); slices.Contains(log[1:], "resync") || written < 120 {
				t.Errorf("after %d writes, a cursor did not resume: %q", written, log)
			}
		}
	})
}

func TestWatchReportsEachChangeOnce(t *testing.T) {
	t.Parallel()
	txnScenario(t, Options{}, func(t *testing.T, c *txnCluster) {
		must := func(err error) {
			t.Helper()
			c.Pass(100 * time.Millisecond) // shorter than a write-back
			if err != nil {
				t.Fatal(err)
			}
		}
		must(c.putExpiring("n2", "w/old", 3*time.Second))
		m := c.startMirror(0, "n1")
		must(c.Put("n2", "w/a", "1", ""))
		must(c.Put("n2", "other", "1", ""))
		must(c.Put("n3", "w/a", "1", ""))
		must(c.runCondTxn("n3", `{"then":[{"op":"put","key":"w/a","value":"2"}]}`))
		must(m.logged("put w/a 2"))
		c.awaitNoClaims()
		must(c.Delete("n3", "w/a", ""))
		must(c.Delete("n3", "w/a", ""))
		c.Pass(4 * time.Second)
		got, want := m.events(), []string{"resync", "put w/old 3s", "synced", "put w/a 1", "put w/a 2", "deleted w/a", "expired w/old"}
		slices.Sort(got)
		if !slices.Equal(got, slices.Sorted(slices.Values(want))) {
			t.Errorf("got %q, want %q", m.events(), want)
		}
	})
}

func TestWatchIgnoresClaimsOfUnchangedKeys(t *testing.T) {
	t.Parallel()
	txnScenario(t, Options{}, func(t *testing.T, c *txnCluster) {
		m := c.startMirror(watch.Cursor(time.Now().UnixMilli()), "n1")
		if err := c.runCondTxn("n2", `{"then":[{"op":"put","key":"w/new","value":"1"},{"op":"delete","key":"w/new"}]}`); err != nil {
			t.Fatal(err)
		}
		c.awaitNoClaims()
		c.Pass(time.Second)
		if got := m.events(); !slices.Equal(got, []string{"synced"}) {
			t.Errorf("got %q, want no change", got)
		}
	})
}

func TestNewWatchReportsTheExpiryOfOlderKeys(t *testing.T) {
	t.Parallel()
	txnScenario(t, Options{}, func(t *testing.T, c *txnCluster) {
		must(t, c.Put("n2", "w/kept", "1", ""))
		must(t, c.putExpiring("n2", "w/ttl", 30*time.Second))
		c.Pass(25 * time.Second)
		w, err := c.process("n1").Service.Watches.Watch(t.Context(), watch.Options{Scope: watch.Scope{Key: "w/", Prefix: true}})
		must(t, err)
		defer w.Close()
		m := &mirror{values: map[string]string{}, versions: map[string]kv.Version{}}
		for began := time.Now(); time.Since(began) < 10*time.Second; {
			events, err := w.Next(t.Context(), nil)
			must(t, err)
			for _, e := range events {
				m.apply(t, e)
			}
		}
		if got, want := m.events(), []string{"synced", "expired w/ttl"}; !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

func TestWatchResumesOrResyncs(t *testing.T) {
	t.Parallel()
	txnScenario(t, Options{Grace: 20 * time.Second / heldGraces}, func(t *testing.T, c *txnCluster) {
		old := watch.Cursor(time.Now().UnixMilli())
		c.Put("n1", "w/kept", "1", "")
		c.putExpiring("n1", "w/ttl", 21*time.Second)
		c.Pass(20 * time.Second)
		recent := watch.Cursor(time.Now().UnixMilli())
		c.Pass(2 * time.Second)
		for cursor, want := range map[watch.Cursor][]string{old: {"resync", "put w/kept 1", "synced"}, recent: {"expired w/ttl", "synced"}} {
			if got := c.startMirror(cursor, "n2").events(); !slices.Equal(got, want) {
				t.Errorf("got %q, want %q", got, want)
			}
		}
	})
}

// watchBriefly opens a watch and closes it. It returns the cursor of its first event.
func (c *txnCluster) watchBriefly(through string, opts watch.Options) watch.Cursor {
	c.t.Helper()
	w, err := c.process(through).Service.Watches.Watch(c.t.Context(), opts)
	must(c.t, err)
	defer w.Close()
	events, err := w.Next(c.t.Context(), nil)
	must(c.t, err)
	return events[0].Cursor
}

func TestWatchOfAPrefixResumesAfterAPauseAndARestart(t *testing.T) {
	t.Parallel()
	prefix := watch.Scope{Key: "w/", Prefix: true}
	resumed := []string{"deleted w/deleted", "synced"}
	resynced := []string{"resync", "put w/kept 1", "synced"}
	for name, test := range map[string]struct {
		opts watch.Options
		want []string
	}{
		"a prefix ":                {watch.Options{Scope: prefix}, resumed},
		"a prefix without a scan ": {watch.Options{Scope: prefix, SkipScan: true}, resynced},
		"one key ":                 {watch.Options{Scope: watch.Scope{Key: "w/kept"}}, resynced},
	} {
		txnRounds(t, name, Options{}, func(t *testing.T, c *txnCluster) {
			must(t, c.Put("n1", "w/kept", "1", ""))
			must(t, c.Put("n1", "w/deleted", "1", ""))
			c.Pass(20 * time.Second)
			cursor := c.watchBriefly("n1", test.opts)
			must(t, c.Delete("n1", "w/deleted", ""))
			for _, name := range three {
				c.Stop(name)
			}
			for _, name := range three {
				c.Restart(name)
			}
			c.AwaitSettled()
			c.Pass(3 * time.Minute)
			if got := c.startMirror(cursor, "n2").events(); !slices.Equal(got, test.want) {
				t.Errorf("got %q, want %q", got, test.want)
			}
		})
	}
}
