package nodetest

import (
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/node"
)

// The leave command polls every 300 ms, and may be unable to reach any other member.
func TestNodeReportsItsLeaveBeforeItExits(t *testing.T) {
	t.Parallel()
	Bubble(t, func(t *testing.T) {
		o := newOperator(t, 4, Options{Seed: 1, Partitions: 64})
		n := o.c.Node("n4")
		o.c.setMember("n4", false)
		must(t, n.Leave(t.Context(), node.ChangeOptions{}))
		<-n.Left()
		left := time.Now()
		must(t, o.c.AwaitEnd("n4"))
		if stayed := time.Since(left); stayed < time.Second {
			t.Errorf("the node exited %v after it had left", stayed)
		}
	})
}
