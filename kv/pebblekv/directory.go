package pebblekv

import (
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"

	"github.com/thunderdb/thunderdb/internal/base/oserr"
	"github.com/thunderdb/thunderdb/internal/base/shellword"
)

// This file says which directories can take a new store, and what to do about the others.

// systemEntries are what file systems and file managers put into a directory that its user considers empty.
var systemEntries = []string{"lost+found", ".snapshot", ".zfs", "Thumbs.db", "desktop.ini"}

// isBystander reports whether a new store may be created beside an entry of its directory: one of systemEntries, or a
// hidden file such as .gitkeep. The store never touches those.
func (c *config) isBystander(name string) bool {
	info, err := c.fs.Stat(c.path(name))
	isHiddenFile := strings.HasPrefix(name, ".") && err == nil && !info.IsDir()
	return isHiddenFile || slices.Contains(systemEntries, name)
}

// notAStore returns the error for a directory that has a foreign entry among its names. If a store lies one level up or
// down, the user probably means that.
func (c *config) notAStore(foreign string, names []string) error {
	if parent := c.fs.PathDir(c.dir); c.hasFormat(parent) {
		return fmt.Errorf("%s is inside a store: use the directory %s", c.dir, shellword.Quote(parent))
	}
	var stores []string
	for _, name := range names {
		if c.hasFormat(c.path(name)) {
			stores = append(stores, shellword.Quote(c.path(name)))
		}
	}
	if len(stores) > 0 {
		return fmt.Errorf("%s is not a store, but has one inside: use the directory %s", c.dir, strings.Join(stores, " or "))
	}
	return fmt.Errorf("%s contains %s, which is not part of a store: use a new or empty directory", c.dir, foreign)
}

func (c *config) hasFormat(dir string) bool {
	_, err := c.fs.Stat(c.fs.PathJoin(dir, formatName))
	return err == nil
}

// accessAdvice says how to let this user write the store. It names only a directory that exists.
func (c *config) accessAdvice() string {
	dir := c.dir
	for dir != c.fs.PathDir(dir) {
		if _, err := c.fs.Stat(dir); err == nil {
			break
		}
		dir = c.fs.PathDir(dir)
	}
	if dir == c.dir {
		return oserr.WriteAccessAdvice(runtime.GOOS, os.Getuid(), shellword.Quote(dir)+" and its files")
	}
	return "create the directory for this user, or " + oserr.WriteAccessAdvice(runtime.GOOS, os.Getuid(), shellword.Quote(dir))
}
