package server

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/kv/pebblekv"
)

func TestNamedNodesFindTheirStoresInASharedDirectory(t *testing.T) {
	t.Parallel()
	store := Store{URL: storeDisk + t.TempDir(), Shared: true}
	start := func(name string) (*Client, func()) {
		s, err := New(Config{Name: name, Store: store})
		if err != nil {
			t.Fatal(err)
		}
		stop := runUntil(t, s)
		if err := s.AwaitReady(t.Context()); err != nil {
			t.Fatal(err)
		}
		return s.Client(), stop
	}
	names := []string{"a", ".."}
	var stops []func()
	for _, name := range names {
		db, stop := start(name)
		if _, err := db.Put(t.Context(), "owner", []byte(name)); err != nil {
			t.Fatal(err)
		}
		stops = append(stops, stop)
	}
	for _, stop := range stops {
		stop()
	}
	for _, name := range names {
		db, _ := start(name)
		if item, err := db.Get(t.Context(), "owner"); err != nil || string(item.Value) != name {
			t.Errorf("%s reads %+v, %v", name, item, err)
		}
	}
	if text, err := os.ReadFile(filepath.Join(store.dir(), ".gitignore")); string(text) != "*\n" {
		t.Errorf("Git would add the stores: .gitignore has %q, %v", text, err)
	}
}

func TestUnnamedNodeKeepsItsStoreAtAnotherAddress(t *testing.T) {
	t.Parallel()
	for gossip, want := range map[string]string{
		"127.0.0.1:7946": "7946", "0.0.0.0:7946": "7946", "10.0.0.1:7946": "7946", "db1:7946": "7946", "[::1]:7946": "7946",
		"127.0.0.1:7956": "7956", "127.0.0.2:7946": "127.0.0.2-7946",
	} {
		if got := new(sharedDir).storeAt(gossip); got != want {
			t.Errorf("the node at %s uses %s, want %s", gossip, got, want)
		}
	}
}

func TestJoiningNodesClaimTheStoresOfMembers(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	fields := []string{"Gossip"}
	joining := func(seed string) *start {
		cfg := Config{Store: Store{URL: storeDisk + dir, Shared: true}, Cluster: Cluster{Join: []string{seed}}}
		shared, err := newSharedDir(&cfg)
		if err != nil {
			t.Fatal(err)
		}
		return &start{Config: cfg, shared: shared, join: cfg.Cluster.firstJoin(), defaultName: true}
	}
	own := joining("127.0.0.1:7946").shared.settings
	other := joining("127.0.0.1:9946").shared.settings
	running, err := pebblekv.Open(filepath.Join(dir, "7956"), pebblekv.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer running.Close()
	for port, settings := range map[string]string{"7946": own, "7956": own, "7966": other, "7986": own} {
		if err := os.MkdirAll(filepath.Join(dir, port), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := writeIfChanged(filepath.Join(dir, port, settingsFile), settings); err != nil {
			t.Fatal(err)
		}
	}

	// 7946 is the seed's store. The last node creates one on the first ports that no member has.
	for _, want := range []string{"7986", "7966", "7976"} {
		s := joining("127.0.0.1:7946")
		s.claim = s.shared.claimStore(s.unreservedPortSets(0, false, fields))
		t.Cleanup(s.claim.release)
		store := s.withPortSet(s.portSetsToTry(fields)[0], fields).Store
		if got := filepath.Base(store.dir()); got != want {
			t.Errorf("the node uses the store %s, want %s", got, want)
		}
	}
}

func TestNodeThatJoinsATemporaryClusterLeavesItsStoreAlone(t *testing.T) {
	t.Parallel()
	const token = "0123456789abcdef"
	store := Store{URL: storeDisk + t.TempDir(), Shared: true}
	lasting, err := New(Config{Name: "n2", Store: store})
	if err != nil {
		t.Fatal(err)
	}
	stop := runUntil(t, lasting)
	if err := lasting.AwaitReady(t.Context()); err != nil {
		t.Fatal(err)
	}
	stop()

	demo := run(t, Config{Name: "n1", Token: token, Cluster: Cluster{Temporary: true}})
	joined := run(t, Config{Name: "n2", Token: token, Store: store, Cluster: joining(demo)})
	if kind := joined.current.Load().Store.kind(); kind != storeMemory || !pebblekv.Exists(filepath.Join(store.dir(), "name-n2")) {
		t.Errorf("the node has the store %q, or its earlier one is gone", kind)
	}
}

func TestSharedDirectoryMustNotBeAStore(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	store, err := pebblekv.Open(dir, pebblekv.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	_, err = New(Config{Name: "n1", Store: Store{URL: storeDisk + dir, Shared: true}})
	if err == nil || !strings.Contains(err.Error(), "is itself a node's store") {
		t.Errorf("the error is %v", err)
	}
}
