package e2e

import (
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/vocab/feature"
)

// After a purge, only the marks that a release has saved show that a key in an old snapshot was deleted.
func TestMarksOfEachReleaseKeepKeysDeleted(t *testing.T) {
	var clusters []*snapshotCluster
	for _, r := range releases {
		if r.has(feature.MajorityCollection) && r.isSelected() {
			clusters = append(clusters, deleteAfterSnapshot(t, r))
		}
	}
	t.Parallel() // only now, so that the tombstones' grace period passes while other tests run
	for _, c := range clusters {
		for _, n := range c.nodes {
			n.awaitPurge()
		}
		c.upgradeWithSnapshot(t)
		for _, n := range c.nodes {
			expect(t, 404, http.MethodGet, n.key("deleted"), "", "ThunderDB-Consistency", "all")
			expect(t, 200, http.MethodGet, n.key("kept"), "", "ThunderDB-Consistency", "all")
		}
	}
}

// snapshotCluster is a cluster on disk, and an earlier copy of its last node's store.
type snapshotCluster struct {
	nodes           []*node
	store, snapshot string // directories
}

// deleteAfterSnapshot writes the keys "kept" and "deleted", takes the snapshot, and deletes the second.
func deleteAfterSnapshot(t *testing.T, r *release) *snapshotCluster {
	t.Helper()
	nodes := r.start(t, backings()[1])
	last := nodes[2]
	storeURL := last.args[slices.Index(last.args, "--store")+1]
	c := &snapshotCluster{nodes: nodes, store: strings.TrimPrefix(storeURL, "disk:"), snapshot: t.TempDir()}
	for _, key := range []string{"kept", "deleted"} {
		expect(t, 201, http.MethodPut, last.key(key), "v", "ThunderDB-Consistency", "all")
	}
	last.kill()
	if err := os.CopyFS(c.snapshot, os.DirFS(c.store)); err != nil {
		t.Fatal(err)
	}
	last.start()
	awaitMembers(t, nodes, 3)
	expect(t, 204, http.MethodDelete, last.key("deleted"), "")
	return c
}

// upgradeWithSnapshot restarts all nodes with the build under test, the last one from the snapshot.
func (c *snapshotCluster) upgradeWithSnapshot(t *testing.T) {
	t.Helper()
	for _, n := range c.nodes {
		n.kill()
	}
	if err := os.RemoveAll(c.store); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(c.snapshot, c.store); err != nil {
		t.Fatal(err)
	}
	for _, n := range c.nodes {
		n.program = binary
		n.start()
	}
	awaitMembers(t, c.nodes, 3)
}

// awaitPurge waits until the node has purged all its tombstones, and at least one.
func (n *node) awaitPurge() {
	n.t.Helper()
	await(n.t, 5*time.Minute, func() error {
		metrics := send(http.MethodGet, n.url("/metrics"), "").body
		if strings.Contains(metrics, "\nthunderdb_purged_tombstones_total 0\n") {
			return fmt.Errorf("%s has purged no tombstone", n.name)
		}
		return mentions(metrics, "\nthunderdb_tombstones 0\n")
	})
}
