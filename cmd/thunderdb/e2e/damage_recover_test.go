package e2e

import (
	"fmt"
	"io/fs"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/internal/tool/bitrot"
)

// onlyCopy is a single disk node, all of whose keys are in one table.
type onlyCopy struct {
	*node
	t      *testing.T
	random *rand.Rand
	keys   *acknowledgedKeys
}

// stoppedOnlyCopy writes keys with a program, and stops it.
func stoppedOnlyCopy(t *testing.T, program string) *onlyCopy {
	o := &onlyCopy{node: newNodes(t, 1)[0], t: t, random: rand.New(rand.NewPCG(1, 62))}
	o.dir = filepath.Join(t.TempDir(), "data")
	o.args = append(o.args, "--store", "disk:"+o.dir)
	o.program = program
	o.start()
	awaitMembers(t, []*node{o.node}, 1)
	o.keys = newAcknowledgedKeys(t, o.random, o.node)
	o.restartAs(program) // Opening writes the log into a table.
	awaitMembers(t, []*node{o.node}, 1)
	if err := o.stop(); err != nil {
		t.Fatal(err)
	}
	o.program = binary
	return o
}

// tables returns the paths of all tables under the node's directory, with their sizes.
func (o *onlyCopy) tables() map[string]int64 {
	sizes := map[string]int64{}
	err := filepath.WalkDir(o.dir, func(path string, entry fs.DirEntry, err error) error {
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
		o.t.Fatal(err)
	}
	return sizes
}

// damageOneBlock flips a bit in the middle of the largest table.
func (o *onlyCopy) damageOneBlock() (path string) {
	sizes := o.tables()
	for candidate, size := range sizes {
		if size > sizes[path] {
			path = candidate
		}
	}
	data := []byte(read(o.t, path))
	data[len(data)/2] ^= 1
	if err := os.WriteFile(path, data, 0o600); err != nil {
		o.t.Fatal(err)
	}
	return path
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
	done, err := bitrot.Inflict(o.dir, o.random, bitrot.Kind{File: bitrot.Manifest, Fault: bitrot.Cut})
	if err != nil {
		t.Fatal(err)
	}
	before := o.tables()

	o.start()
	o.ends(t, "--salvage")
	if err := mentions(o.logText(), filepath.Base(done.Path)+" is damaged", "No file was deleted"); err != nil {
		t.Error(err)
	}
	if after := o.tables(); fmt.Sprint(after) != fmt.Sprint(before) {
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
	path := o.damageOneBlock()

	o.start()
	o.awaitStatusSays("DOWN", filepath.Base(path), "thunderdb recover")
	o.keys.checkUnlessUnavailable(o.node)

	// The previous release would serve the emptied partitions.
	previous := releases[len(releases)-1].program(t)
	o.restartAs(previous)
	o.ends(t, "FORMAT")

	o.program = binary
	o.start()
	o.awaitStatusSays("DOWN", filepath.Base(path), "thunderdb recover")
	o.succeed("recover")
	missing := o.missingKeys()
	if most := len(o.keys.values) / 5; missing == 0 || missing > most {
		t.Errorf("%d keys are missing, but one block holds between 1 and %d", missing, most)
	}

	o.restartAs(previous)
	awaitMembers(t, []*node{o.node}, 1)
	if after := o.missingKeys(); after != missing {
		t.Errorf("%d keys are missing after a rollback, and %d before it", after, missing)
	}
}

func TestRollbackIsNotTakenForDamage(t *testing.T) {
	t.Parallel()
	previous := releases[len(releases)-1].program(t)
	o := stoppedOnlyCopy(t, previous)
	for step, program := range []string{binary, previous, binary, previous, binary} {
		o.program = program
		o.start()
		awaitMembers(t, []*node{o.node}, 1)
		o.keys.check(o.node)
		o.keys.changeFew(o.node)
		if crash := step < 2; crash {
			o.kill()
		} else if err := o.stop(); err != nil {
			t.Fatal(err)
		}
	}
	if log := o.logText(); strings.Contains(log, "damaged") {
		t.Errorf("the node reports damage:\n%s", log)
	}
}
