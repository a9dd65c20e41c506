//go:build long

package e2e

import (
	"os"
	"testing"
	"time"
)

// How much the tests do that have minutes.
const (
	crashRounds    = 20
	crashWriters   = 50
	crashWrites    = 50_000
	movedRecords   = 1_000_000
	counterKills   = 20
	replicatedKeys = 30_000
)

// soakTime is how long faults are repeated: SOAK_TIME, as in 3m.
func soakTime(t *testing.T) time.Duration {
	t.Helper()
	text := os.Getenv("SOAK_TIME")
	if text == "" {
		return 3 * time.Minute
	}
	d, err := time.ParseDuration(text)
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// cutTime is how long a network stays cut after all have noticed it: longer
// than memberlist remembers the dead.
const cutTime = 75 * time.Second

// upgradeStores returns the stores on which a release is upgraded node by node: memory and disk.
func upgradeStores() []backing { return backings()[:2] }
