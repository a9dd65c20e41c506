package simnet

import (
	cryptorand "crypto/rand"
	"fmt"
	"math/rand/v2"
	"os"
	"runtime/debug"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cespare/xxhash/v2"
)

// The code in replay*.go is the part of a simulation that lets `make sim` find it, run it from a seed and compare
// two runs. The other part is the command test/tool/sim. Under a plain `go test`, a simulation is an
// ordinary test in a [synctest] bubble: its seed decides the faults and the load, but not the order of goroutines.

// The environment variables that control simulations.
const (
	// SeedVariable replaces the seeds of all tests with a number, or with "random" ones.
	SeedVariable = "NODETEST_SEED"
	// RoundsVariable is how often the tests that have rounds repeat their scenario, each time with another seed.
	RoundsVariable = "NODETEST_ROUNDS"
	// ModeVariable is set by the Makefile's targets, to one of the modes below.
	ModeVariable = "NODETEST_MODE"
	// TimelineVariable, unless it is empty, makes simulations print their events.
	TimelineVariable = "NODETEST_TIMELINE"
)

// The values of ModeVariable.
const (
	// ModeList makes each simulation print ListPrefix, its default seed and its name instead of running.
	ModeList = "list"
	// ModeRun says that the process has the deterministic runtime, and runs one simulation.
	ModeRun = "run"
	// ModeSkip skips all simulations, and leaves the other tests.
	ModeSkip = "skip"
)

// The beginnings of the lines that `make sim` reads.
const (
	ListPrefix         = "simulation: "
	HashPrefix         = "packets: "
	InconclusivePrefix = "inconclusive: "
	ExcusedPrefix      = "excused: "
	CountPrefix        = "counted: "
)

// hangLimit is the real time after which a bubble is considered deadlocked.
const hangLimit = 20 * time.Minute

// Run runs a simulation in a bubble, where time passes only while all goroutines are blocked.
func Run(t *testing.T, simulation func(t *testing.T)) {
	t.Helper()
	switch os.Getenv(ModeVariable) {
	case ModeList:
		fmt.Printf("%s%d %s\n", ListPrefix, NextSeed(t), t.Name())
		t.SkipNow()
	case ModeSkip:
		t.Skip("it is a simulation; run make sim")
	case ModeRun:
		// The runtime collects garbage while the bubble is idle, and reports a deadlock at once.
		debug.SetGCPercent(-1)
		defer debug.SetGCPercent(100)
		cryptorand.Reader = seededReader{}
	default:
		alarm := time.AfterFunc(hangLimit, func() {
			debug.SetTraceback("all")
			panic("a simulation hangs: look for a goroutine in sync.Mutex.Lock, which stops the bubble's clock")
		})
		defer alarm.Stop()
	}
	synctest.Test(t, simulation)
}

// SkipWhileListing skips a test that is not a simulation while `make sim` lists the simulations. A listing must
// start every test to learn the names of its subtests, and may get too little CPU for one on the real clock.
func SkipWhileListing(t testing.TB) {
	t.Helper()
	if os.Getenv(ModeVariable) == ModeList {
		t.Skip("it is not a simulation")
	}
}

// seededReader reads from math/rand, which the deterministic runtime seeds.
type seededReader struct{}

func (seededReader) Read(b []byte) (int, error) {
	for i := range b {
		b[i] = byte(rand.Uint32())
	}
	return len(b), nil
}

var seedsTaken sync.Map // *atomic.Uint64 by test name

// NextSeed returns a test's next seed. Unless SeedVariable is set, each test gets the same sequence in every process.
func NextSeed(t testing.TB) uint64 {
	t.Helper()
	taken, _ := seedsTaken.LoadOrStore(t.Name(), new(atomic.Uint64))
	count := taken.(*atomic.Uint64).Add(1)
	switch text := os.Getenv(SeedVariable); text {
	case "":
		return xxhash.Sum64String(fmt.Sprint(t.Name(), "#", count))
	case "random":
		return rand.Uint64()
	default:
		seed, err := strconv.ParseUint(text, 0, 64)
		if err != nil {
			t.Fatalf("%s=%q: want a number or random", SeedVariable, text)
		}
		if os.Getenv(ModeVariable) == ModeRun { // one seed stands for all clusters of a test
			return seed + count - 1
		}
		return seed
	}
}

// Inconclusive notes that a check has reached no verdict. `make sim` counts the runs by test and reason, and the test does not fail.
func Inconclusive(t testing.TB, why string) {
	fmt.Printf("%s%s: %s\n", InconclusivePrefix, t.Name(), why)
}

// Excuse skips the rest of a simulation that has reached a documented limit. `make sim` counts the runs by limit.
func Excuse(t testing.TB, limit string) {
	fmt.Printf("%s%s\n", ExcusedPrefix, limit)
	t.Skip(limit)
}

// Count notes a fact about this run, such as "lost several stores". `make sim` prints how many runs have noted each.
func Count(fact string) {
	fmt.Printf("%s%s\n", CountPrefix, fact)
}

// ReplayCommand returns the shell command that runs one simulation with a seed.
func ReplayCommand(test string, seed uint64) string {
	quoted := strings.NewReplacer("'", `'\''`, "$", "$$").Replace(test)
	command := fmt.Sprintf("make sim SEED=%d TEST='%s'", seed, quoted)
	if rounds, err := strconv.Atoi(os.Getenv(RoundsVariable)); err == nil { // later rounds exist only with it
		command += fmt.Sprintf(" %s=%d", RoundsVariable, rounds)
	}
	return command
}
