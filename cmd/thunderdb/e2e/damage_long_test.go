//go:build long

package e2e

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/thunderdb/thunderdb/cmd/thunderdb/internal/demo/chaos"
	"github.com/thunderdb/thunderdb/test/testkit/simnet"
)

// damageClusters is how many clusters run trials at once. They often wait, but more of them would starve on two CPUs.
const damageClusters = 6

// TestDamagedFilesAtLength runs DAMAGE_TRIALS trials, 1,000 by default, which go through all kinds of damage in turn.
// NODETEST_SEED decides the rest of each cluster's choices; the content of the files also depends on timing.
func TestDamagedFilesAtLength(t *testing.T) {
	trials, err := strconv.Atoi(cmp.Or(os.Getenv("DAMAGE_TRIALS"), "1000"))
	if err != nil {
		t.Fatalf("DAMAGE_TRIALS: %v", err)
	}
	seed, err := strconv.ParseUint(os.Getenv(simnet.SeedVariable), 10, 64)
	if err != nil {
		seed = rand.Uint64()
	}
	t.Logf("%s=%d", simnet.SeedVariable, seed)
	all := allDamageTrials()
	rand.New(rand.NewPCG(seed, 0)).Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })

	var mu sync.Mutex // guards outcomes
	outcomes := map[string]int{}
	var failed atomic.Bool
	var clusters sync.WaitGroup
	for number := range damageClusters {
		clusters.Go(func() { // Unlike t.Parallel, this does not depend on -parallel.
			passed := t.Run(fmt.Sprint("cluster ", number), func(t *testing.T) {
				c := newDamagedCluster(t, seed+uint64(number))
				for i := number; i < trials && !failed.Load(); i += damageClusters {
					trial := all[i%len(all)]
					outcome := c.run(trial)
					mu.Lock()
					outcomes[fmt.Sprintf("%s: %s", trial.kind.File, outcome)]++
					mu.Unlock()
				}
			})
			if !passed {
				failed.Store(true)
			}
		})
	}
	clusters.Wait()
	for _, outcome := range slices.Sorted(maps.Keys(outcomes)) {
		t.Logf("%4d %s", outcomes[outcome], outcome)
	}
}

// allDamageTrials returns each fault of each type of file at each moment. Tables come twice, because they hold nearly
// all data.
func allDamageTrials() (trials []damageTrial) {
	for _, file := range []chaos.FileType{chaos.TableFile, chaos.TableFile, chaos.LogFile, chaos.ManifestFile, chaos.OtherFile} {
		for _, fault := range []chaos.FileFault{chaos.Flip, chaos.Zero, chaos.Cut, chaos.Remove} {
			for _, moment := range []moment{afterStop, afterCrash, whileRunning} {
				trials = append(trials, damageTrial{chaos.DamageKind{File: file, Fault: fault}, moment})
			}
		}
	}
	return trials
}
