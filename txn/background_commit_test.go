package txn

import (
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/limits/work"
)

func TestStepsGrowWhileQuickOrWhileRoundTripsDominate(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		fixed, perKey time.Duration
		want          int
	}{
		"fast network": {time.Millisecond, 100 * time.Microsecond, 4 * claimsPerStep},
		"slow network": {200 * time.Millisecond, 10 * time.Microsecond, maxKeys},
		"busy CPUs":    {0, time.Millisecond, 2 * claimsPerStep},
	} {
		p := newPace()
		for range 20 {
			p.observe(test.fixed + time.Duration(p.keys)*test.perKey)
		}
		if p.keys != test.want {
			t.Errorf("%s: %d keys per step, want %d", name, p.keys, test.want)
		}
	}
}

func TestCommitPlan(t *testing.T) {
	t.Parallel()
	const stageBytes = 4 << 20
	const some = claimsPerStep / 2
	for name, c := range map[string]struct {
		run  runSummary
		want commitPlan
	}{
		"a read at one moment has taken effect": {runSummary{keys: 5000, readOnly: true, simultaneous: true}, commitPlan{}},
		"a read of few keys is merged":          {runSummary{keys: 2, readOnly: true}, commitPlan{merge: true, unclaimed: some}},
		"a read of many keys is validated":      {runSummary{keys: maxKeys + 1, readOnly: true}, commitPlan{validateAside: true}},
		"a read without its values too":         {runSummary{keys: 2, readOnly: true, discarded: true}, commitPlan{validateAside: true}},
		"a frozen run too":                      {runSummary{keys: 200, readOnly: true, frozen: true}, commitPlan{validateAside: true}},
		"a write of one key is merged":          {runSummary{keys: 1, writes: 1, simultaneous: true}, commitPlan{merge: true, unclaimed: some}},
		"more keys keep the CPU":                {runSummary{keys: maxKeys, writes: 1}, commitPlan{merge: true, keepCPU: true, unclaimed: some}},
		"more bytes keep the CPU":               {runSummary{keys: 1, writes: 1, totalBytes: work.Free + 1}, commitPlan{merge: true, keepCPU: true, unclaimed: some}},
		"a large write is staged":               {runSummary{keys: 1, writes: 1, writtenBytes: stageBytes + 1}, commitPlan{merge: true, stage: true}},
		"many small writes are staged":          {runSummary{keys: 1, writes: stageWrites + 1}, commitPlan{merge: true, stage: true}},
		"a write among many keys freezes":       {runSummary{keys: maxKeys + 1, writes: 1}, commitPlan{merge: true, validateAside: true, keepCPU: true}},
	} {
		if got := planCommit(c.run, stageBytes); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}
