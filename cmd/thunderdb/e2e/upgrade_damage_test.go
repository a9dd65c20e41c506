package e2e

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/tool/bitrot"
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
	cut, err := bitrot.Inflict(o.dir, o.random, bitrot.Kind{File: bitrot.Log, Fault: bitrot.Cut})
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
