package nodetest

import (
	"errors"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/node"
)

// The copies know a ring that is still live, but the peers remember that n2 and n3 have acknowledged the next one.
func TestRecoverMergesOldCopiesFromBeforeAnUnfinishedRebalance(t *testing.T) {
	withOldValue(t, 5, 3, func(o *operator) {
		must(o.t, o.c.Put("n1", "k", "new", "all"))
		second := o.c.copyStore("n2")
		third := o.c.copyStore("n3")
		o.pass(witnessDelay)
		o.kill("n5", false) // The rebalance waits for it.
		must(o.t, o.c.Node("n4").Leave(o.t.Context(), node.ChangeOptions{}))
		o.pass(time.Second)
		o.restore("n2", second)
		o.restore("n3", third)
		o.startExited()
		o.pass(20 * time.Second)
		o.expectRecoveryWithoutRestart("n2", "n3")
		o.expectNewValue(4)
	})
}

// The copies know the newest ring, but the peers remember that n2 and n3 have completed the rebalance since.
func TestRecoverMergesOldCopiesFromTheMiddleOfARebalance(t *testing.T) {
	withOldValue(t, 5, 3, func(o *operator) {
		must(o.t, o.c.Put("n1", "k", "new", "all"))
		o.kill("n5", false) // The rebalance waits for it.
		must(o.t, o.c.Node("n4").Leave(o.t.Context(), node.ChangeOptions{}))
		o.pass(time.Second)
		second := o.c.copyStore("n2")
		third := o.c.copyStore("n3")
		o.start("n5")
		o.pass(20 * time.Second)
		o.restore("n2", second)
		o.restore("n3", third)
		o.startExited()
		o.pass(20 * time.Second)
		o.expectRecoveryWithoutRestart("n2", "n3")
		o.expectNewValue(4)
	})
}

// expectRecoveryWithoutRestart runs a recovery, and fails the test if a quarantined node tries its former identity.
func (o *operator) expectRecoveryWithoutRestart(quarantined ...string) {
	o.t.Helper()
	before := map[string]*node.Node{}
	for _, name := range quarantined {
		before[name] = o.c.Node(name)
	}
	if err := o.c.Node("n1").Recover(o.t.Context(), false); !errors.Is(err, node.ErrBusy) {
		o.t.Fatalf("the first step of the recovery returns %v, want ErrBusy", err)
	}
	must(o.t, o.run("n1", []string{"recover"}))
	for _, name := range quarantined {
		if o.c.Node(name) != before[name] {
			o.t.Errorf("%s has restarted during the recovery", name)
		}
	}
}
