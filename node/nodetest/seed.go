package nodetest

import (
	"testing"

	"github.com/thunderdb/thunderdb/test/testkit/simnet"
)

// SeedVariable is the environment variable that replaces the seeds of all tests: a number, or "random".
const SeedVariable = simnet.SeedVariable

// NextSeed returns a test's next seed. Unless SeedVariable is set, each test gets the same sequence in every process.
func NextSeed(t testing.TB) uint64 {
	t.Helper()
	return simnet.NextSeed(t)
}

// Bubble runs a test as a simulation, in a bubble where time passes only while all goroutines are blocked.
// A deadlock stops the program, because a bubble whose clock stands still would never fail.
func Bubble(t *testing.T, test func(t *testing.T)) {
	t.Helper()
	simnet.Run(t, test)
}
