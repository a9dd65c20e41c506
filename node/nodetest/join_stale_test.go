package nodetest

import (
	"testing"
	"time"
)

// n1 asks both joining nodes. n2 answers, and stops while n1 still waits for n3.
func TestNodeThatStopsDuringPlanningIsNotAdmitted(t *testing.T) {
	t.Parallel()
	Bubble(t, func(t *testing.T) {
		o := newOperator(t, 1, Options{Partitions: 8})
		o.start("n2")
		o.start("n3")
		o.c.Pass(125 * time.Millisecond)
		o.c.net.Cut("n1", "n3", Stall)
		o.c.Pass(time.Second)
		isAdmitted := func() bool {
			n := o.c.Node("n1")
			return n.NextRing() != nil || n.Ring().Index("n2") >= 0
		}
		if isAdmitted() {
			t.Fatal("n1 has not waited for n3")
		}
		o.kill("n2", true)
		o.c.Pass(10 * time.Second)
		if isAdmitted() {
			t.Error("n2 was admitted after it had stopped")
		}
	})
}
