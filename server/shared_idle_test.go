package server

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/shellword"
)

// serveOnce runs a node until it is ready, and calls use. It returns the node's error if that stops it earlier.
func serveOnce(t *testing.T, cfg Config, use func(*Server)) error {
	t.Helper()
	s, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	running.Go(func() { err = s.Run(ctx) })
	if s.AwaitReady(ctx) == nil {
		use(s)
	}
	stop()
	running.Wait()
	return err
}

func TestNodeCreatesNoClusterBesideAnIdleStore(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		subdirectory string // of the first node
		isExplicit   bool
		cluster      Cluster // of the second
	}{
		"another name":          {subdirectory: "name-old"},
		"bootstrap":             {subdirectory: "name-old", cluster: Cluster{Bootstrap: true}},
		"bootstrap-expect":      {subdirectory: "name-old", cluster: Cluster{BootstrapExpect: 1}},
		"directory was removed": {subdirectory: "mine", isExplicit: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			shared := Store{URL: storeDisk + t.TempDir(), Shared: true}
			old := filepath.Join(shared.dir(), c.subdirectory)
			first := Config{Name: "old", Store: shared}
			if c.isExplicit {
				first.Store = Store{URL: storeDisk + old}
			}
			if err := serveOnce(t, first, func(s *Server) { mustCommand(t, s, "SET", "k", "kept") }); err != nil {
				t.Fatal(err)
			}

			second := Config{Name: "new", Store: shared, Cluster: c.cluster, FlagNames: true}
			err := serveOnce(t, second, func(*Server) {})
			if err == nil || !strings.HasSuffix(err.Error(), "without --name and with --data-dir "+shellword.Quote(old)) {
				t.Fatalf("the error is %v", err)
			}
			if _, err := os.Stat(filepath.Join(shared.dir(), "name-new")); !errors.Is(err, os.ErrNotExist) {
				t.Errorf("the refused node has left its store: %v", err)
			}

			advised := run(t, Config{Store: Store{URL: storeDisk + old}})
			if item, err := advised.Client().Get(t.Context(), "k"); err != nil || string(item.Value) != "kept" {
				t.Errorf("the advice gives %+v, %v", item, err)
			}
		})
	}
}

func TestOnlyTheStoresOfMembersPreventANewCluster(t *testing.T) {
	t.Parallel()
	shared := Store{URL: storeDisk + t.TempDir(), Shared: true}
	seed := run(t, Config{Name: "seed", Store: Store{URL: storeDisk + t.TempDir()}})
	create := func() error { return serveOnce(t, Config{Name: "new", Store: shared}, func(*Server) {}) }

	// A node that has found no cluster is no member.
	waiting, err := New(Config{Name: "waiting", Store: shared, Cluster: Cluster{Join: []string{silentSeed(t)}}})
	if err != nil {
		t.Fatal(err)
	}
	stop := runUntil(t, waiting)
	eventually(t, func() error {
		_, err := os.Stat(filepath.Join(shared.dir(), ".gitignore"))
		return err
	})
	stop()

	if err := serveOnce(t, Config{Name: "joined", Store: shared, Cluster: joining(seed)}, func(*Server) {}); err != nil {
		t.Fatal(err)
	}
	if err := create(); err == nil || !strings.Contains(err.Error(), "name-joined") || strings.Contains(err.Error(), "name-waiting") {
		t.Fatalf("the error is %v, want one that names only the member's store", err)
	}

	leave := func(s *Server) {
		db, err := client.New(s.URL())
		if err != nil {
			t.Fatal(err)
		}
		defer db.Close()
		eventually(t, func() error {
			_, err := db.Leave(t.Context())
			return err
		})
		<-s.ended
	}
	// It needs its seed, because it has stopped too soon to save any addresses.
	again := Config{Store: Store{URL: storeDisk + filepath.Join(shared.dir(), "name-joined")}, Cluster: joining(seed)}
	if err := serveOnce(t, again, leave); err != nil {
		t.Fatal(err)
	}
	if err := create(); err != nil {
		t.Errorf("after the member has left: %v", err)
	}
}
