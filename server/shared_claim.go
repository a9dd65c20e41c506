package server

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/thunderdb/thunderdb/kv/pebblekv"
)

// A joining node without a name or a gossip port has nothing that selects its store in a shared directory. It claims a
// member's store that no process uses, and prefers one that was last used with its own settings. Nodes with equal
// settings are interchangeable. It then chooses its ports as any node with that store would.

// claimFile, in a store's directory, is locked by the node that has claimed the store. The store's own lock does not
// suffice, because a node opens its listeners first.
const claimFile = "CLAIM"

// storeClaim is a node's claim to a member's store.
type storeClaim struct {
	dir  string
	lock io.Closer // nil if the file cannot be created
}

// release does nothing if c is nil.
func (c *storeClaim) release() {
	if c != nil && c.lock != nil {
		_ = c.lock.Close() // The lock also ends with the process.
	}
}

// choosesStore reports whether the node is such a node. fields are those of Listen that come from a port set.
func (s *start) choosesStore(fields []string) bool {
	isAnonymous := s.defaultName && slices.Contains(fields, "Gossip")
	return s.shared != nil && isAnonymous && len(s.Cluster.Join) > 0
}

// claimStore returns a claim to the store that was created on one of the port sets, or nil if no member's store is free.
func (d *sharedDir) claimStore(portSets []int) *storeClaim {
	var own, others []string
	for _, number := range portSets {
		dir := d.storeOfPortSet(number)
		switch settings, isMember := readSettings(dir); {
		case settings == d.settings:
			own = append(own, dir)
		case isMember:
			others = append(others, dir)
		}
	}
	for _, dir := range slices.Concat(own, others) {
		if claim := tryClaim(dir); claim != nil {
			return claim
		}
	}
	return nil
}

func tryClaim(dir string) *storeClaim {
	lock, err := vfs.Default.Lock(filepath.Join(dir, claimFile))
	// Any other error means that the lock is held. Opening the store reports a directory that cannot be written.
	if _, cannotCreate := errors.AsType[*fs.PathError](err); err != nil && !cannotCreate {
		return nil
	}
	claim := &storeClaim{dir: dir, lock: lock}
	if pebblekv.InUse(dir) {
		claim.release()
		return nil
	}
	return claim
}

// hasMember reports whether the store that was created on a port set belongs to a member.
func (d *sharedDir) hasMember(portSet int) bool {
	_, isMember := readSettings(d.storeOfPortSet(portSet))
	return isMember
}

func (d *sharedDir) storeOfPortSet(number int) string {
	return d.storeAt(portSet(number)["Gossip"].String())
}

// readSettings returns a store's settingsFile, and false if it has none.
func readSettings(dir string) (string, bool) {
	text, err := os.ReadFile(filepath.Join(dir, settingsFile))
	return string(text), !errors.Is(err, fs.ErrNotExist)
}
