package pebblekv

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/cockroachdb/pebble/v2/vfs"
)

func TestNewStoreIsCreatedBesideHiddenFiles(t *testing.T) {
	t.Parallel()
	for name, isAccepted := range map[string]bool{
		".gitkeep": true, ".DS_Store": true, "Thumbs.db": true, "lost+found/file": true, ".git/config": false, "README": false,
	} {
		dir := t.TempDir()
		if err := os.CopyFS(dir, fstest.MapFS{name: {}}); err != nil {
			t.Fatal(err)
		}
		s, err := Open(dir, Options{})
		if err == nil {
			s.Close()
		}
		if _, statErr := os.Stat(filepath.Join(dir, name)); (err == nil) != isAccepted || statErr != nil {
			t.Errorf("%s: Open returns %v, and then Stat %v", name, err, statErr)
		}
	}
}

func TestRefusalNamesTheStoreOneLevelAway(t *testing.T) {
	t.Parallel()
	parent := t.TempDir()
	dir := filepath.Join(parent, "7946")
	s, err := Open(dir, Options{})
	if err != nil {
		t.Fatal(err)
	}
	s.Close()
	mustWrite(t, vfs.Default, filepath.Join(parent, "0-notes"), "mine")
	for _, given := range []string{parent, filepath.Join(dir, databaseName)} {
		_, err := Open(given, Options{})
		if err == nil || !strings.HasSuffix(strings.TrimRight(err.Error(), `'"`), "7946") {
			t.Errorf("%s: the error is %v", given, err)
		}
	}
}

func TestAccessAdviceNamesADirectoryThatExists(t *testing.T) {
	t.Parallel()
	c := config{fs: vfs.NewMem()}
	if err := c.fs.MkdirAll("/volume", 0o700); err != nil {
		t.Fatal(err)
	}
	for dir, want := range map[string]string{"/volume/a/b": "write access to /volume,", "/volume": "write access to /volume and its files,"} {
		c.dir = dir
		if err := c.advise(fs.ErrPermission); !strings.Contains(err.Error(), want) {
			t.Errorf("%s: the error is %v", dir, err)
		}
	}
}
