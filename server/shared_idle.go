package server

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/thunderdb/thunderdb/kv/pebblekv"
)

// Another name or gossip port selects a new store in a shared directory, and its node would serve an empty cluster beside
// the user's data. So a node does not create a cluster while the directory has an idle store: a member's that no process
// uses. The check comes only at that moment, because until then the node may still find a cluster to join.

// errIdleStore stops such a node.
var errIdleStore = errors.New("this node would create an empty cluster beside existing data")

// checkCreate returns why the node must not create a cluster, or else marks its store.
func (i *instance) checkCreate(context.Context) error {
	if i.shared == nil {
		return nil
	}
	_, wasMember := readSettings(i.Store.dir()) // It creates a cluster during a recovery.
	if !wasMember && !i.Cluster.New {
		if err := i.checkNoIdleStore(); err != nil {
			return err
		}
	}
	i.markSharedStore()
	return nil
}

func (i *instance) checkNoIdleStore() error {
	idle, err := i.shared.idleStores()
	if err != nil || len(idle) == 0 {
		return err
	}
	var choices []string
	for _, dir := range idle {
		choices = append(choices, i.dirSetting(dir))
	}
	return fmt.Errorf("%w: %s has the store of a member that is not running, and %s or the gossip port selects another. "+
		"To start afresh, give the node an empty directory with %s. To use that data, start it as before, or without %[3]s and with %[5]s",
		errIdleStore, i.shared.path, i.setting("Name"), i.dirSetting("DIR"), strings.Join(choices, " or "))
}

// idleStores returns the directories of the idle stores.
func (d *sharedDir) idleStores() ([]string, error) {
	entries, err := os.ReadDir(d.path)
	if err != nil {
		return nil, fmt.Errorf("look for the stores of other nodes: %w", err)
	}
	var idle []string
	for _, e := range entries {
		dir := filepath.Join(d.path, e.Name())
		if isMembersStore(dir) && !pebblekv.InUse(dir) {
			idle = append(idle, dir)
		}
	}
	return idle, nil
}

// chosenSubdirectory matches the names that ownStoreURL chooses.
var chosenSubdirectory = regexp.MustCompile(`^(` + namedPrefix + `.+|([\d.]+-)?\d{4,5})$`)

// isMembersStore reports whether an entry of a shared directory is the store of a member. One whose path the user has
// chosen has no mark, and always counts.
func isMembersStore(dir string) bool {
	if !chosenSubdirectory.MatchString(filepath.Base(dir)) {
		return pebblekv.Exists(dir)
	}
	info, err := os.Stat(dir)
	_, isMarked := readSettings(dir)
	return err == nil && info.IsDir() && isMarked
}
