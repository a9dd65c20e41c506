package server

import (
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
)

// patience is how long a test waits for something that must happen.
const patience = 5 * time.Minute

func TestMain(m *testing.M) {
	timelimit.Relax()
	// A probe that waits for its answer does so beyond the pool's Shutdown.
	goleak.VerifyTestMain(m, goleak.IgnoreAnyFunction("github.com/hashicorp/memberlist.(*Memberlist).probeNode"))
}
