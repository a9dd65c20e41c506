package pebblekv

import (
	"fmt"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/thunderdb/thunderdb/kv"
)

func TestVersionsAreLoadedAfterOpening(t *testing.T) {
	t.Parallel()
	cfg := crashConfig(vfs.NewMem())
	cfg.cache = 8 << 20
	entries := wideEntries(3*preloadKeys, 100)
	s := mustOpen(t, cfg)
	if err := s.Apply(t.Context(), entries, nil); err != nil {
		t.Fatal(err)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	s = mustOpen(t, cfg)
	defer s.Close()
	await(t, upkeepPatience, "the preload", func() error {
		cached := 0
		for _, entry := range entries {
			if _, found := s.GetCachedVersion(entry.Key); found {
				cached++
			}
		}
		if cached < len(entries)*9/10 { // a crowded page drops a few
			return fmt.Errorf("%w: %d of %d versions are cached", kv.ErrUnavailable, cached, len(entries))
		}
		return nil
	})
}

func TestPreloadSkipsKeysThatChangedSinceItsView(t *testing.T) {
	t.Parallel()
	cfg := crashConfig(vfs.NewMem())
	cfg.stripes = stripeCount
	s := mustOpen(t, cfg)
	defer s.Close()
	e := s.now.Load().engine
	entries := wideEntries(20, 10)
	if err := s.Apply(t.Context(), entries, nil); err != nil {
		t.Fatal(err)
	}
	view, err := e.viewFrom([]byte{prefixEntries})
	if err != nil {
		t.Fatal(err)
	}
	if err := put(s, deletionOf(entries[0])); err != nil {
		t.Error(err)
	}
	if err := s.Purge(t.Context(), []kv.Ref{{Key: entries[1].Key, Version: entries[1].Version}}, nil); err != nil {
		t.Error(err)
	}
	e.cached.clear()
	beingWritten := &e.stripes[e.stripe(entries[2].Key)]
	beingWritten.lock()
	e.preloadView(view)
	beingWritten.unlock(view.number)

	loaded := 0
	for n, entry := range entries {
		if got, found := s.GetCachedVersion(entry.Key); found && n < 3 {
			t.Errorf("key %d has the outdated version %v", n, got.Version)
		} else if found {
			loaded++
		}
	}
	if loaded == 0 {
		t.Error("no key was loaded")
	}
}
