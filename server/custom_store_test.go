package server

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/thunderdb/thunderdb/backup"
	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/kv/memorykv"
)

// medium holds a custom store's data, which outlives Close as a file does.
type medium struct {
	data           customStore
	durable        bool
	opened, closed atomic.Int32
}

func newMedium(t *testing.T) *medium {
	t.Helper()
	data, err := memorykv.New(memorykv.Options{})
	if err != nil {
		t.Fatal(err)
	}
	m := &medium{data: data}
	t.Cleanup(func() {
		if m.opened.Load() != m.closed.Load() {
			t.Errorf("the store was opened %d times and closed %d times", m.opened.Load(), m.closed.Load())
		}
		data.Close()
	})
	return m
}

func (m *medium) open(context.Context) (kv.Store, error) {
	if m.opened.Add(1) != m.closed.Load()+1 {
		return nil, errors.New("the store is still open")
	}
	store := minimalStore{m.data, &m.closed}
	if m.durable {
		return durableStore{store}, nil
	}
	return store, nil
}

// minimalStore has exactly the seven required methods.
type minimalStore struct {
	customStore
	closed *atomic.Int32
}

func (s minimalStore) Close() error {
	s.closed.Add(1)
	return nil
}

type durableStore struct{ customStore }

func (durableStore) Durable() bool { return true }

type evictingStore struct{ customStore }

func (evictingStore) Evicts() bool { return true }

type wrongSignatureStore struct{ customStore }

func (wrongSignatureStore) SaveMeta(string, []byte) error { return nil }

func joining(seed *Server) Cluster { return Cluster{Join: []string{seed.GossipAddr()}} }

// runStoppable returns a ready node that drains as its configuration says.
func runStoppable(t *testing.T, cfg Config) (s *Server, stop func()) {
	t.Helper()
	s, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	stop = runUntil(t, s)
	if err := s.AwaitReady(t.Context()); err != nil {
		t.Fatal(err)
	}
	return s, stop
}

// awaitStores waits until the cluster has settled on members with the given stores, and returns its status.
func awaitStores(t *testing.T, s *Server, want ...string) (state *client.Cluster) {
	t.Helper()
	db := remoteOf(t, s)
	defer db.Close()
	eventually(t, func() (err error) {
		if state, err = db.Cluster(t.Context()); err != nil {
			return err
		}
		sameStores := slices.EqualFunc(state.Members, want, func(m client.Member, store string) bool { return m.Store == store })
		if !state.Settled || !sameStores {
			return fmt.Errorf("want the stores %v in %+v", want, state)
		}
		return nil
	})
	return state
}

func TestOpenStoreExcludesSettingsOfOtherStores(t *testing.T) {
	t.Parallel()
	for want, store := range map[string]Store{
		"Config.OpenStore and Config.Store.URL both select a store: set only one":         {URL: "memory"},
		"Config.Store.NoSync is for Config.Store.URL disk:DIR, not for Config.OpenStore":  {NoSync: true},
		"Config.Store.MaxMemory is for Config.Store.URL memory, not for Config.OpenStore": {MaxMemory: gib},
	} {
		cfg := Config{OpenStore: newMedium(t).open, Store: store}
		if err := cfg.Validate(); err == nil || err.Error() != want {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

func TestUnusableCustomStoreStopsTheNode(t *testing.T) {
	t.Parallel()
	opened := func() customStore {
		store, _ := newMedium(t).open(t.Context())
		return store.(customStore)
	}
	for want, result := range map[string]struct {
		store kv.Store
		err   error
	}{
		"lacks LoadMeta, SaveMeta, Purge, Scan": {store: struct{ kv.Store }{opened()}},
		"lacks Purge, Scan":                     {store: struct{ nodeStore }{opened()}},
		"lacks SaveMeta":                        {store: wrongSignatureStore{opened()}},
		"evicts entries":                        {store: evictingStore{opened()}},
		"neither a store nor an error":          {},
		"permission denied":                     {err: os.ErrPermission},
	} {
		s, err := New(Config{OpenStore: func(context.Context) (kv.Store, error) { return result.store, result.err }})
		if err != nil {
			t.Fatal(err)
		}
		err = s.Run(t.Context())
		if text := fmt.Sprint(err); !strings.HasPrefix(text, "Config.OpenStore: ") || !strings.Contains(text, want) {
			t.Errorf("got %v, want %s", err, want)
		}
		if result.err != nil && !errors.Is(err, result.err) {
			t.Errorf("%v does not wrap its cause", err)
		}
	}
}

func TestMinimalStoreRunsAWholeNode(t *testing.T) {
	t.Parallel()
	for name, other := range map[string]Config{
		"custom": {OpenStore: newMedium(t).open},
		"memory": {},
		"disk":   {Store: Store{URL: "disk:" + t.TempDir()}},
	} {
		t.Run("beside "+name, func(t *testing.T) {
			t.Parallel()
			s := run(t, Config{Name: "n1", OpenStore: newMedium(t).open, Listen: Listen{Redis: "127.0.0.1:0"}})
			run(t, Config{Name: "n2", OpenStore: newMedium(t).open, Cluster: joining(s)})
			other.Name = "n3"
			other.Cluster = joining(s)
			run(t, other)
			eventually(t, func() error {
				if problems := awaitStores(t, s, "custom", "custom", name).Problems; len(problems) > 0 {
					return fmt.Errorf("a healthy cluster reports %+v", problems)
				}
				return nil
			})
			useBothProtocols(t, s)
			backUpAndRestore(t, s)
		})
	}
}

// watchOneKey creates and deletes a key under a watch. With several replicas, a notice can precede its write's commit,
// so the watch may first repeat the key's previous state.
func watchOneKey(t *testing.T, s *Server) {
	_, expect := redisSession(t, s)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	const absent = "delete w/key deleted"
	state := absent
	for e, err := range remoteOf(t, s).Watch(ctx, client.WatchOptions{Prefix: "w/"}) {
		got := strings.TrimSpace(fmt.Sprintf("%s %s %s%s", e.Kind, e.RawKey(), e.RawValue(), e.Cause))
		switch {
		case err != nil:
			t.Fatal(err)
		case e.Kind == client.EventProgress, got == state:
		case got == "synced":
			expect("SET w/key 1", "OK")
		case got == "put w/key 1":
			state = got
			expect("DEL w/key", "1")
		case got == absent:
			return
		default:
			t.Fatalf("got %q after %q", got, state)
		}
	}
	t.Fatalf("the watch has ended after %q", state)
}

// useBothProtocols leaves the keys a, b and list.
func useBothProtocols(t *testing.T, s *Server) {
	db := remoteOf(t, s)
	conn, expect := redisSession(t, s)
	watchOneKey(t, s)

	expect("SET brief 1 PX 1", "OK")
	awaitReply(t, conn, "0", "EXISTS", "brief")

	mustTxn(t, db, client.TxnAdd("a", 10), client.TxnAdd("b", 20))
	expect("MULTI", "OK")
	expect("DECR a", "QUEUED")
	expect("INCR b", "QUEUED")
	expect("EXEC", "[9 21]")
	expect("RPUSH list "+strings.Join(numbered("item", 6000), " "), "6000") // It is stored in pages.

	want := []string{"a", "b", "list"}
	expect("DBSIZE", "3")
	expectSameKeys(t, "SCAN", scanPort(t, conn, 0), want)
	var listed []string
	for key, err := range db.Keys(t.Context(), "") {
		if err != nil {
			t.Fatal(err)
		}
		listed = append(listed, key.RawKey())
	}
	expectSameKeys(t, "the listing", listed, want)
}

// backUpAndRestore takes a full and an incremental backup of the keys of useBothProtocols, and restores them after a flush.
func backUpAndRestore(t *testing.T, s *Server) {
	db := remoteOf(t, s)
	_, expect := redisSession(t, s)
	target, err := backup.Open(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	full, err := backup.Save(t.Context(), db, target, true)
	if err != nil {
		t.Fatal(err)
	}
	expect("DEL a", "1")
	expect("SET c 3", "OK")
	incremental, err := backup.Save(t.Context(), db, target, false)
	if err != nil || incremental.After != full.Name {
		t.Fatalf("got %+v, %v, want an incremental backup", incremental, err)
	}
	expect("FLUSHALL", "OK")
	expect("DBSIZE", "0")
	if _, err := incremental.Restore(t.Context(), db, "", backup.Overwrite, nil); err != nil {
		t.Fatal(err)
	}
	expect("MGET a b c", "[<nil> 21 3]")
	expect("LINDEX list 5999", "item5999")
}

func TestCustomStoreDrainsUnlessDurable(t *testing.T) {
	t.Parallel()
	for _, durable := range []bool{false, true} {
		t.Run(fmt.Sprint("durable=", durable), func(t *testing.T) {
			t.Parallel()
			m := newMedium(t)
			m.durable = durable
			first := run(t, Config{Name: "n1", Cluster: Cluster{Replicas: 1}})
			keys := numbered("k", 100)
			for _, key := range keys {
				mustCommand(t, first, "SET", key, "old")
			}
			cfg := Config{Name: "n2", OpenStore: m.open, Cluster: joining(first)}
			_, stop := runStoppable(t, cfg)
			awaitStores(t, first, "memory", "custom")
			if seen, _ := first.first.pool.View().Find("n2"); seen.Lasts != durable {
				t.Errorf("the node announces that its store is persistent: %v", seen.Lasts)
			}

			stop()
			if isMember := first.first.process.Node.Ring().Index("n2") >= 0; durable && !isMember {
				t.Error("the node has left")
			}
			want := "100"
			if !durable {
				awaitStores(t, first, "memory")
				// The drained store must not bring these back.
				wantReply(t, first.Client(), 50, append([]string{"DEL"}, keys[:50]...))
				want = "50"
			}

			cfg.Store.Discard = true
			second, _ := runStoppable(t, cfg)
			awaitStores(t, second, "memory", "custom")
			if got := mustCommand(t, second, append([]string{"EXISTS"}, keys...)...); got != want {
				t.Errorf("%s keys exist, want %s", got, want)
			}
		})
	}
}

func TestRemovedNodeEmptiesAndReopensItsCustomStore(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	m := newMedium(t)
	first := run(t, Config{Name: "n1"})
	run(t, Config{Name: "n2", Cluster: joining(first)})
	cfg := Config{Name: "n3", OpenStore: m.open, Cluster: joining(first), Store: Store{Discard: true}}
	_, stop := runStoppable(t, cfg)
	awaitStores(t, first, "memory", "memory", "custom")
	stop()
	db := remoteOf(t, first)
	eventually(t, func() error { return db.Forget(ctx, "n3", false) })
	awaitStores(t, first, "memory", "memory")
	mustCommand(t, first, "SET", "current", "1")
	stale := kv.Entry{Key: []byte("stale"), Version: kv.Version{Time: 1, Node: 1}}
	if err := m.data.Apply(ctx, []kv.Entry{stale}, nil); err != nil {
		t.Fatal(err)
	}

	cfg.Name = "" // The store has the name.
	third := run(t, cfg)
	awaitStores(t, first, "memory", "memory", "custom")
	if third.Name() != "n3" || m.opened.Load() != 3 {
		t.Errorf("%s has opened its store %d times, want n3 and 3", third.Name(), m.opened.Load())
	}
	if _, err := m.data.Get(ctx, stale.Key, nil); !errors.Is(err, kv.ErrNotFound) {
		t.Errorf("the stale key: got %v, want it deleted", err)
	}
	if _, err := m.data.Get(ctx, []byte("current"), nil); err != nil {
		t.Errorf("the current key: %v", err)
	}
}

// A store can outlive its process without being durable, so it can return as an old copy.
func TestCustomStoreRecordsItsPositionForRollbackDetection(t *testing.T) {
	t.Parallel()
	m := newMedium(t)
	first := run(t, Config{Name: "n1", OpenStore: m.open})
	run(t, Config{Name: "n2", Cluster: joining(first)})
	eventually(t, func() error {
		_, err := m.data.LoadMeta(t.Context(), "witness")
		return err
	})
}
