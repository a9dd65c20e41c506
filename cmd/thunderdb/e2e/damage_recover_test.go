package e2e

import (
	"bytes"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/cmd/thunderdb/internal/demo/chaos"
)

// onlyCopy is a single disk node, all of whose keys are in tables.
type onlyCopy struct {
	*node
	t      *testing.T
	random *rand.Rand
	keys   *acknowledgedKeys
}

// stoppedOnlyCopy writes keys to a new node, and stops it.
func stoppedOnlyCopy(t *testing.T, program string) *onlyCopy {
	o := &onlyCopy{node: newNodes(t, 1)[0], t: t, random: rand.New(rand.NewPCG(1, 62))}
	o.dir = filepath.Join(t.TempDir(), "data")
	o.args = append(o.args, "--store", "disk:"+o.dir)
	o.program = program
	o.start()
	awaitMembers(t, []*node{o.node}, 1)
	o.keys = newAcknowledgedKeys(t, o.random, o.node)
	o.restartAs(program) // Opening writes the log into tables.
	awaitMembers(t, []*node{o.node}, 1)
	if err := o.stop(); err != nil {
		t.Fatal(err)
	}
	return o
}

// tables returns the paths of all tables under the node's directory, with their sizes.
func (n *node) tables() map[string]int64 {
	sizes := map[string]int64{}
	err := filepath.WalkDir(n.dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".sst") {
			return err
		}
		info, err := entry.Info()
		if err == nil {
			sizes[path] = info.Size()
		}
		return err
	})
	if err != nil {
		n.t.Fatal(err)
	}
	return sizes
}

// damageValue flips a bit of one key's value.
func (n *node) damageValue(keys *acknowledgedKeys) {
	for _, key := range slices.Sorted(maps.Keys(keys.values)) {
		if n.damageText([]byte(keys.values[key])) {
			return
		}
	}
	n.t.Fatalf("no table of %s has an uncompressed value", n.name)
}

// damageText flips a bit of a text in each table that has it, because some tables may be obsolete.
func (n *node) damageText(text []byte) (damaged bool) {
	for path := range n.tables() {
		data := []byte(read(n.t, path))
		at := bytes.Index(data, text)
		if at < 0 {
			continue
		}
		data[at] ^= 1
		if err := os.WriteFile(path, data, 0o600); err != nil {
			n.t.Fatal(err)
		}
		damaged = true
	}
	return damaged
}

// missingKeys fails the test for a wrong value or an error, and returns how many keys are gone.
func (o *onlyCopy) missingKeys() (missing int) {
	for key, want := range o.keys.values {
		switch r := send(http.MethodGet, o.key(key), ""); {
		case r.status == http.StatusNotFound:
			missing++
		case r.status != http.StatusOK || r.body != want:
			o.t.Fatalf("%s has status %d and value %.40q, want %.10q", key, r.status, r.body, want)
		}
	}
	return missing
}

func TestOnlyCopyWithADamagedManifestStopsAndIsSalvaged(t *testing.T) {
	t.Parallel()
	o := stoppedOnlyCopy(t, binary)
	done, err := chaos.DamageFile(o.dir, o.random, chaos.DamageKind{File: chaos.ManifestFile, Fault: chaos.Cut})
	if err != nil {
		t.Fatal(err)
	}
	before := o.tables()

	o.start()
	o.ends(t, "--salvage")
	if err := mentions(o.logText(), filepath.Base(done.Path)+" is damaged", "No file was deleted"); err != nil {
		t.Error(err)
	}
	if after := o.tables(); !maps.Equal(after, before) {
		t.Fatalf("the tables were %v, and are now %v", before, after)
	}

	plain := slices.Clone(o.args)
	o.args = append(o.args, "--salvage")
	o.start()
	o.awaitStatusSays("DOWN", "thunderdb recover")
	o.keys.checkUnlessUnavailable(o.node)
	o.succeed("recover")
	o.keys.check(o.node)

	o.args = plain
	o.restartAs(binary)
	awaitMembers(t, []*node{o.node}, 1)
	o.keys.check(o.node)
}

func TestOnlyCopyWithADamagedBlockRecoversTheRest(t *testing.T) {
	t.Parallel()
	o := stoppedOnlyCopy(t, binary)
	o.damageValue(o.keys)

	o.start()
	o.awaitStatusSays("DOWN", ".sst", "thunderdb recover")
	o.keys.checkUnlessUnavailable(o.node)

	o.restartAs(binary)
	o.awaitStatusSays("DOWN", ".sst", "thunderdb recover")
	o.succeed("recover")
	missing := o.missingKeys()
	if most := len(o.keys.values) / 5; missing == 0 || missing > most {
		t.Errorf("%d keys are missing, but one block holds between 1 and %d", missing, most)
	}

	o.restartAs(binary)
	awaitMembers(t, []*node{o.node}, 1)
	if after := o.missingKeys(); after != missing {
		t.Errorf("%d keys are missing after a restart, and %d before it", after, missing)
	}
}

// closePartitions makes a node find a damaged table, which it cannot repair while another member is down.
func (c *damagedCluster) closePartitions(n *node) {
	c.t.Helper()
	n.restartAs(binary) // Opening writes the log into tables.
	c.awaitReady(n)
	c.halt(n, false)
	n.damageValue(c.keys)
	n.start()
	n.awaitLogged("its partitions are unavailable on this node")
}

// Only n1 and n2 have the latest writes, and only n1's files, which it has set aside, can still give them.
func TestRecoverReadsFilesThatWereSetAsideBesideDamagedPartitions(t *testing.T) {
	t.Parallel()
	c := newDamagedCluster(t, 2)
	n1, n2, n3 := c.nodes[0], c.nodes[1], c.nodes[2]
	c.halt(n3, true)
	c.keys.change(n1)
	c.closePartitions(n2)
	c.halt(n1, false)
	c.inflict(n1, chaos.DamageKind{File: chaos.ManifestFile, Fault: chaos.Cut})
	n1.start()
	n3.start()
	n3.awaitStatusSays("DOWN", "the store of n1 lost data", "n2 has a damaged file")
	// A repair of n2 would let n1 discard its files, so the first step must be theirs.
	through := c.keys.connect(n3)
	defer through.Close()
	await(t, time.Minute, func() error {
		return mentions(fmt.Sprint(through.Recover(t.Context(), false)), "continuing from the remaining data")
	})
	n1.awaitLogged("the keys in the damaged files will be merged")
	n3.succeed("recover")
	c.awaitOK()
	c.keys.check(n3)
}

func TestRemovedNodeWithDamagedPartitionsRejoins(t *testing.T) {
	t.Parallel()
	c := newDamagedCluster(t, 3)
	n1, n2, n3 := c.nodes[0], c.nodes[1], c.nodes[2]
	c.keys.awaitOwnCopy(n1)
	c.keys.awaitOwnCopy(n3)
	c.halt(n3, true)
	c.closePartitions(n2)
	c.halt(n2, true)
	// A verdict about n3's killed process must not arrive after its restart, or n1 would refuse to forget n2.
	awaitMemberStatus(t, n1, "n3", "down")
	n3.start()
	awaitMemberStatus(t, n1, "n3", "alive")
	n1.awaitStatusSays("n2 has been down")
	c.awaitReady(n3)
	n1.succeed("forget", "n2")
	awaitMembers(t, []*node{n1, n3}, 2)
	n2.start()
	n2.awaitLogged("this node was removed from the cluster")
	c.awaitOK()
	c.keys.awaitOwnCopy(n2)
}

// awaitMemberStatus waits until a node's table of members shows one with the given status.
func awaitMemberStatus(t *testing.T, asked *node, member, status string) {
	t.Helper()
	await(t, time.Minute, func() error {
		out, _, _ := asked.try("status")
		return mentions(strings.Join(strings.Fields(out), " "), " "+member+" "+status+" ")
	})
}
