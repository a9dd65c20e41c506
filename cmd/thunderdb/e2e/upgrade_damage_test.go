package e2e

import (
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/demo/chaos"
)

func TestReadsTheDamageRecordsOfEachRelease(t *testing.T) {
	t.Parallel()
	for _, r := range releases {
		if !r.repairsFiles() {
			continue
		}
		t.Run(r.commit+"/SYNCED", func(t *testing.T) {
			t.Parallel()
			checkTruncatedLogIsNoticed(t, r)
		})
		t.Run(r.commit+"/DAMAGE", func(t *testing.T) {
			t.Parallel()
			checkRepairContinues(t, r)
		})
	}
}

// Only the release's SYNCED shows that the log was longer.
func checkTruncatedLogIsNoticed(t *testing.T, r *release) {
	o := stoppedOnlyCopy(t, r.program(t))
	o.start()
	awaitMembers(t, []*node{o.node}, 1)
	o.keys.change(o.node)
	o.kill()
	cut, err := chaos.DamageFile(o.dir, o.random, chaos.DamageKind{File: chaos.LogFile, Fault: chaos.Cut})
	if err != nil {
		t.Fatal(err)
	}

	o.program = binary
	o.start()
	o.ends(t, filepath.Base(cut.Path)+" is damaged")
}

// Only the release's DAMAGE says which partitions it has emptied, and where their tables are.
func checkRepairContinues(t *testing.T, r *release) {
	o := stoppedOnlyCopy(t, r.program(t))
	o.damageValue(o.keys)
	o.start()
	await(t, time.Minute, func() error {
		record, _ := os.ReadFile(filepath.Join(o.dir, "DAMAGE")) // It may not exist yet.
		return mentions(string(record), `"stage":"emptied"`)
	})

	o.restartAs(binary)
	o.awaitStatusSays("DOWN", ".sst", "thunderdb recover")
	o.keys.checkUnlessUnavailable(o.node)
	o.succeed("recover")
	missing := o.missingKeys()
	if most := len(o.keys.values) / 5; missing == 0 || missing > most {
		t.Errorf("%d keys are missing, but one block holds between 1 and %d", missing, most)
	}
}

// The first node to be upgraded finds damage that its old release has not noticed. Its peers cannot drain.
func TestDamageIsRepairedAmongOlderReleases(t *testing.T) {
	t.Parallel()
	for _, r := range []*release{rollingRelease, lastWithoutRepair} {
		t.Run(r.commit, func(t *testing.T) {
			t.Parallel()
			checkRepairAllowsRollback(t, r.program(t))
		})
	}
}

func checkRepairAllowsRollback(t *testing.T, previous string) {
	nodes := newNodes(t, 3)
	for i, n := range nodes {
		n.dir = filepath.Join(t.TempDir(), "data")
		n.args = append(n.args, "--store", "disk:"+n.dir, "--log-level", "info")
		if i > 0 {
			n.args = append(n.args, "--join", nodes[0].ip+":7946")
		}
		n.program = previous
		n.start()
	}
	awaitMembers(t, nodes, 3)
	n := nodes[2]
	keys := newAcknowledgedKeys(t, rand.New(rand.NewPCG(1, 62)), n)
	n.restartAs(previous) // Opening writes the log into tables.
	awaitMembers(t, nodes, 3)
	if err := n.stop(); err != nil {
		t.Fatal(err)
	}
	n.damageValue(keys)

	n.program = binary
	n.start()
	n.awaitLogged("all damaged partitions are repaired")
	n.succeed("status", "--wait")
	keys.awaitOwnCopy(n)
	await(t, time.Minute, func() error {
		if strings.Contains(read(t, filepath.Join(n.dir, "FORMAT")), "under repair") {
			return errors.New("the store is still closed to older releases")
		}
		return nil
	})

	n.restartAs(previous)
	awaitMembers(t, nodes, 3)
	keys.awaitOwnCopy(n)
}
