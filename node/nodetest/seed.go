package nodetest

import (
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/cespare/xxhash/v2"
)

// SeedVariable is the environment variable that replaces the seeds of all tests: a number, or "random".
const SeedVariable = "NODETEST_SEED"

var seedsTaken sync.Map // *atomic.Int64 by test name

// NextSeed returns a test's next seed. Unless SeedVariable is set, each test gets the same sequence in every process.
func NextSeed(t testing.TB) uint64 {
	t.Helper()
	switch text := os.Getenv(SeedVariable); text {
	case "":
		taken, _ := seedsTaken.LoadOrStore(t.Name(), new(atomic.Int64))
		return xxhash.Sum64String(fmt.Sprint(t.Name(), "#", taken.(*atomic.Int64).Add(1)))
	case "random":
		return rand.Uint64()
	default:
		seed, err := strconv.ParseUint(text, 0, 64)
		if err != nil {
			t.Fatalf("%s=%q: want a number or random", SeedVariable, text)
		}
		return seed
	}
}
