package nodetest

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
)

func TestMain(m *testing.M) {
	timelimit.Relax() // for the few tests on the real clock; simulations keep the usual limits
	goleak.VerifyTestMain(m)
}
