package server

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/thunderdb/thunderdb/internal/base/oserr"
	"github.com/thunderdb/thunderdb/internal/network/socket"
	"github.com/thunderdb/thunderdb/kv/pebblekv"
	"github.com/thunderdb/thunderdb/node"
)

// This file implements Store.Shared. A node finds its store in the shared directory by these rules:
//
//  1. If it was given a name, that selects the subdirectory.
//  2. Otherwise its gossip port does. The host name would not do, because it changes with a new container, or with a
//     laptop's network.
//  3. If it also chooses its ports, it first tries to claim an existing store; see shared_claim.go. Only one process can
//     listen on a port, so two nodes do not create the same store.

// sharedDir is a directory with the stores of several nodes. It is immutable.
type sharedDir struct {
	path     string // absolute
	settings string // what this node writes to settingsFile
}

// settingsFile, in a store's directory, has the settings that tell the store's node from others. It marks the store
// of a member: the node writes it before it joins or creates a cluster, and removes it when it has left.
const settingsFile = "SETTINGS"

// ignoreFile keeps the stores out of Git, because the shared directory is often in a project's working tree.
const ignoreFile = ".gitignore"

// namedPrefix begins the subdirectory of a node that was given a name.
const namedPrefix = "name-"

// useSharedDir applies Store.Shared. fields are those of Listen that come from a port set.
func (s *start) useSharedDir(fields []string) error {
	if s.hasTemporarySeed() {
		return s.useMemory()
	}
	shared, err := newSharedDir(&s.Config)
	if err != nil {
		return err
	}
	s.shared = shared
	if s.choosesStore(fields) {
		s.claim = s.shared.claimStore(s.unreservedPortSets(0, s.join.MayBootstrap(), fields))
	}
	return nil
}

// newSharedDir returns the directory that cfg selects. No port set must have been applied to cfg.
func newSharedDir(cfg *Config) (*sharedDir, error) {
	path, err := filepath.Abs(cfg.Store.dir())
	if err != nil {
		return nil, cfg.adviseAnotherStore(fmt.Errorf("find the directory %s: %w", cfg.Store.dir(), err))
	}
	if pebblekv.Exists(path) {
		return nil, fmt.Errorf("%s is itself a node's store, so it cannot hold others: to use it, set %s", path, cfg.dirSetting(path))
	}
	var settings strings.Builder
	fmt.Fprintf(&settings, "Join %q\nZone %q\nWeight %d\n", cfg.Cluster.Join, cfg.Cluster.Zone, cfg.Cluster.Weight)
	for _, a := range cfg.Listen.all() {
		fmt.Fprintf(&settings, "%s %q\n", a.field, a.addr)
	}
	return &sharedDir{path: path, settings: settings.String()}, nil
}

// checkShared returns an error if the node could not find its store again. c has no defaults yet.
func (c *Config) checkShared() error {
	if !c.Store.Shared || c.Name != "" || slices.Contains(c.Listen.standardFields(), "Gossip") {
		return nil
	}
	if _, port, _ := socket.SplitAddr(c.Listen.Gossip); port != 0 {
		return nil
	}
	return c.adviseAnotherStore(fmt.Errorf("without %s, a node on a random gossip port could not find its store again", c.setting("Name")))
}

// adviseAnotherStore adds the flags that avoid the shared directory to err.
func (c *Config) adviseAnotherStore(err error) error {
	if !c.FlagNames {
		return err
	}
	return fmt.Errorf("%w; choose a directory with --data-dir DIR, or use --store memory if the data may be lost when the nodes stop", err)
}

// adviseIfUnwritable adds advice to the error of opening the store, if a shared directory cannot be written.
func (s *start) adviseIfUnwritable(err error) error {
	if s.shared == nil {
		return err
	}
	if errors.Is(err, fs.ErrPermission) || oserr.ReadOnlyDisk(err) || !pebblekv.Exists(s.Store.dir()) {
		return s.adviseAnotherStore(err)
	}
	return err
}

// ownStoreURL returns the URL of the node's store in the shared directory.
func (s *start) ownStoreURL() string {
	if s.claim != nil {
		return storeDisk + s.claim.dir
	}
	if !s.defaultName {
		return storeDisk + filepath.Join(s.shared.path, namedPrefix+url.QueryEscape(s.Name))
	}
	return storeDisk + s.shared.storeAt(s.Listen.Gossip)
}

// storeAt returns the directory of the unnamed node with a valid gossip address. Of the hosts, only further loopback
// addresses count, because a machine's other addresses can change while the node stays the same.
func (d *sharedDir) storeAt(gossip string) string {
	host, port, _ := net.SplitHostPort(gossip)
	ip := net.ParseIP(host).To4()
	if ip.IsLoopback() && host != "127.0.0.1" {
		return filepath.Join(d.path, ip.String()+"-"+port)
	}
	return filepath.Join(d.path, port)
}

// announceSharedStore logs where the open store is, hides it from Git, and updates the mark of a member.
func (i *instance) announceSharedStore(ctx context.Context) {
	if i.shared == nil || i.previous != nil {
		return
	}
	dir, err := filepath.EvalSymlinks(i.Store.dir())
	if err != nil {
		dir = i.Store.dir()
	}
	i.Logger.Info("this node keeps its data on disk", "dir", dir)
	if path := filepath.Join(i.shared.path, ignoreFile); isMissing(path) {
		if err := writeIfChanged(path, "*\n"); err != nil {
			i.Logger.Warn("cannot hide the store from Git", "error", err)
		}
	}
	if node.StoredCluster(ctx, i.store) != "" {
		i.markSharedStore()
	}
}

// markSharedStore records that the store is a member's. It is safe for concurrent use.
func (i *instance) markSharedStore() {
	if i.shared == nil {
		return
	}
	if err := writeIfChanged(filepath.Join(i.Store.dir(), settingsFile), i.shared.settings); err != nil {
		i.Logger.Warn("cannot mark the store as this node's", "error", err)
	}
}

// unmarkSharedStore records that the node has left its cluster, so that restarting members find their own stores first.
// A node that was given the store's own directory does so too.
func (i *instance) unmarkSharedStore() {
	path := filepath.Join(i.Store.dir(), settingsFile)
	if i.Store.kind() != storeDisk || isMissing(path) {
		return
	}
	if err := os.Remove(path); err != nil {
		i.Logger.Warn("cannot mark the store as unused; delete it", "error", err)
	}
}

func isMissing(path string) bool {
	_, err := os.Lstat(path)
	return errors.Is(err, fs.ErrNotExist)
}

// writeIfChanged leaves a file alone if it has the text, so that a restart on a full disk does not empty it.
func writeIfChanged(path, text string) error {
	if saved, err := os.ReadFile(path); err == nil && string(saved) == text {
		return nil
	}
	return os.WriteFile(path, []byte(text), 0o600)
}
