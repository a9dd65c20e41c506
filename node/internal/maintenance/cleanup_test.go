package maintenance

import (
	"errors"
	"testing"

	"github.com/thunderdb/thunderdb/kv"
)

func TestCleanupDeletesAPartitionOnlyAfterReplicasHaveTakenIt(t *testing.T) {
	t.Parallel()
	recovered := setup{merging: []int{spare}}
	fill := func(count int) func([]*testNode) {
		return func(nodes []*testNode) {
			for _, n := range nodes[:count] {
				n.fail(storeApply, kv.ErrFull)
			}
		}
	}
	raiseThreshold := func(nodes []*testNode) { nodes[0].raiseThreshold(20) }
	for name, test := range map[string]struct {
		setup   setup
		prepare func(nodes []*testNode)
		err     error
		holders []int
	}{
		"no replica is full":    {prepare: fill(0), holders: []int{0, 1, 2}},
		"two replicas are full": {prepare: fill(2), holders: []int{2}},
		"all replicas are full": {prepare: fill(3), err: kv.ErrFull, holders: []int{spare}},
		"the mark cannot be removed": {
			prepare: func(nodes []*testNode) {
				nodes[spare].mark(5)
				nodes[spare].fail(saveMarks, kv.ErrUnavailable)
			},
			err: kv.ErrUnavailable, holders: []int{0, 1, 2, spare},
		},
		"a leftover entry is below a GC threshold":  {prepare: raiseThreshold, holders: []int{1, 2}},
		"a recovered entry is below a GC threshold": {setup: recovered, prepare: raiseThreshold, holders: []int{0, 1, 2}},
	} {
		runCluster(t, name, test.setup, func(t *testing.T, c *cluster) {
			former := c.nodes[spare]
			former.put(value(testKey, 10))
			test.prepare(c.nodes)
			if err := former.Clean(t.Context(), former.Ring.State(), []int{0}); !errors.Is(err, test.err) {
				t.Errorf("got %v, want %v", err, test.err)
			}
			c.checkHolders(testKey, test.holders)
		})
	}
}

// Cleanup asks the replicas in no fixed order, so the other two may or may not have the entry afterwards.
func TestOneReplicaCanPostponeCleanup(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		setup   setup
		prepare func(*testNode)
		cause   string
	}{
		"its store fails":                 {prepare: func(n *testNode) { n.fail(storeApply, errors.New("injected")) }, cause: "injected"},
		"it has promised a newer version": {prepare: func(n *testNode) { n.promise(testKey, 20) }, cause: "has not accepted all 1 partitions"},
		"it is too full for a recovered entry": {
			setup: setup{merging: []int{spare}}, prepare: func(n *testNode) { n.fail(storeApply, kv.ErrFull) }, cause: kv.ErrFull.Error(),
		},
	} {
		runCluster(t, name, test.setup, func(t *testing.T, c *cluster) {
			former := c.nodes[spare]
			former.put(value(testKey, 10))
			test.prepare(c.nodes[0])
			checkCause(t, former.Clean(t.Context(), former.Ring.State(), []int{0}), test.cause)
			if _, err := former.Store.Get(t.Context(), []byte(testKey), nil); err != nil {
				t.Errorf("read the entry on the former replica: %v", err)
			}
		})
	}
}

func TestCleanupAfterARecoveryMergesInBothDirections(t *testing.T) {
	t.Parallel()
	recovered := setup{merging: []int{0}}
	runCluster(t, "accepted", recovered, func(t *testing.T, c *cluster) {
		n := c.nodes[0]
		n.put(value("recovered", 10))
		c.nodes[1].put(value("missed", 10))
		c.nodes[2].put(value("missed", 10))
		must(t, n.Clean(t.Context(), n.Ring.State(), nil))
		c.checkHolders("recovered", []int{0, 1, 2})
		c.checkHolders("missed", []int{0, 1, 2})
	})
	runCluster(t, "refused", recovered, func(t *testing.T, c *cluster) {
		n := c.nodes[0]
		n.put(value("recovered", 10))
		c.nodes[1].promise("recovered", 20)
		checkCause(t, n.Clean(t.Context(), n.Ring.State(), nil), "merged 0 of 1 partitions")
		c.checkHolders("recovered", []int{0, 2})
	})
}
