package main

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/kv/kvtest"
)

func mustOpen(t *testing.T, path string) kv.Store {
	t.Helper()
	s, err := openStore(path)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestConformance(t *testing.T) {
	t.Parallel()
	open := func(t *testing.T) kv.Store { return mustOpen(t, filepath.Join(t.TempDir(), "test.db")) }
	reopen := func(t *testing.T, s kv.Store) kv.Store {
		path := s.(*store).db.Path()
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		return mustOpen(t, path)
	}
	kvtest.Config{Reopen: reopen, Slow: true}.Run(t, open)
}

func TestRefusesAFileInUse(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "test.db")
	defer mustOpen(t, path).Close()
	if _, err := openStore(path); err == nil || !strings.Contains(err.Error(), "in use") {
		t.Errorf("got %v, want an error that the file is in use", err)
	}
}
