package maintenance

import (
	"errors"
	"testing"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/admission"
	"github.com/thunderdb/thunderdb/node/internal/antientropy"
	"github.com/thunderdb/thunderdb/node/internal/replica"
)

// Node 0 has a value from time 10. The other replicas lack it, and have a mark at 20.
func TestRepairWithMarkedReplicas(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		merging              []int
		markBefore, wantMark int64
		holders              []int
	}{
		"discards a value whose deletion it missed": {wantMark: 20},
		"keeps a value that the others have lost":   {markBefore: 20, wantMark: 20, holders: []int{0}},
		"takes over no mark during a recovery":      {merging: []int{0}},
	} {
		runCluster(t, name, setup{merging: test.merging}, func(t *testing.T, c *cluster) {
			n := c.nodes[0]
			n.put(value(testKey, 10))
			n.mark(test.markBefore)
			c.nodes[1].mark(20)
			c.nodes[2].mark(20)
			for _, pair := range n.Pairs() {
				moved, err := antientropy.Exchange(t.Context(), pair.Local, pair.Remote, pair.Partitions, n.options)
				must(t, err)
				pair.Exchanged(t.Context(), moved.Done)
			}
			if _, mark := n.saved(); mark != test.wantMark {
				t.Errorf("the saved mark is %d, want %d", mark, test.wantMark)
			}
			c.checkHolders(testKey, test.holders)
		})
	}
}

// A failed read has no entry either, but does not show that the key was purged.
func TestEntryBelowAMarkStaysPendingIfItsSourceCannotBeRead(t *testing.T) {
	t.Parallel()
	runCluster(t, "pull", setup{}, func(t *testing.T, c *cluster) {
		n := c.nodes[0]
		source := c.nodes[1]
		e := value(testKey, 10)
		source.put(e)
		source.fail(storeGet, errors.New("injected"))
		n.mark(20)
		to := n.newTarget(forRepairPull, n.Replica.Local(false), replica.NewRemote(n.Peers, n.Ring.State(), &source.member))
		states, err := to.Deliver(t.Context(), []kv.Entry{e})
		checkCause(t, err, "injected")
		if len(states) > 0 && states[0] != admission.Pending {
			t.Errorf("the entry has state %v, want it pending", states[0])
		}
	})
}
