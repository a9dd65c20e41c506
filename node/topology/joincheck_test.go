package topology

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/ring"
)

var errUnfit = errors.New("this node is unfit for the cluster")

func TestFailedJoinCheckStopsOnlyANodeThatIsNoMember(t *testing.T) {
	inWorld(t, func(w *world) {
		w.founded("n1", "n2")
		w.change = func(c *Config) {
			c.CheckJoin = func(context.Context, []ring.Member) error { return errUnfit }
		}
		w.kill("n2")
		w.restart("n2")
		w.start("n3", false)
		w.pass(time.Minute)
		select {
		case <-w.places["n3"].ended:
		default:
			t.Fatal("n3 is still running")
		}
		if err := w.places["n3"].err; !errors.Is(err, errUnfit) {
			t.Errorf("Run = %v, want the error of the check", err)
		}
		w.await(2, "n1", "n2")
	})
}
