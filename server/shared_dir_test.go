package server

import (
	"os"
	"path/filepath"
	"slices"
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
	for _, name := range names {
		db, stop := start(name)
		if _, err := db.Put(t.Context(), "owner", []byte(name)); err != nil {
			t.Fatal(err)
		}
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

func TestJoiningNodePrefersThePortsOfItsOwnStore(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	joining := func(seed string) start {
		cfg := Config{Store: Store{URL: storeDisk + dir, Shared: true}, Cluster: Cluster{Join: []string{seed}}}
		shared, err := newSharedDir(&cfg)
		if err != nil {
			t.Fatal(err)
		}
		return start{Config: cfg, shared: shared, join: cfg.Cluster.firstJoin(), defaultName: true}
	}
	own := joining("127.0.0.1:7946")
	other := joining("127.0.0.1:9946")
	for port, settings := range map[string]string{"7946": own.shared.settings, "7966": other.shared.settings, "7986": own.shared.settings} {
		if err := os.Mkdir(filepath.Join(dir, port), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := writeIfChanged(filepath.Join(dir, port, settingsFile), settings); err != nil {
			t.Fatal(err)
		}
	}
	// Set 0 has the seed's address.
	if got, want := own.portSetsToTry([]string{"Gossip"})[:4], []int{4, 2, 1, 3}; !slices.Equal(got, want) {
		t.Errorf("the node tries the port sets %v, want %v", got, want)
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
