package nodetest

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/kv"
)

// In this test a promise floor refuses the entries that a rebalance pulls, and a GC threshold keeps them from
// the majority that would let them pass the floor. Anti-entropy does not run during a rebalance.

// setThresholds makes a stopped node's store look as if a collection had just raised its GC thresholds.
func setThresholds(t *testing.T, c *Cluster, name string) {
	t.Helper()
	thresholds := slices.Repeat([]uint64{kv.Reading(time.Now().UnixMilli())}, c.opts.Partitions)
	must(t, kv.SaveJSON(t.Context(), c.Store(name), "horizons", "the GC thresholds", thresholds))
}

// storeOldEntries gives a stopped node values and the tombstone of "deleted", all a second old. It returns the values.
func storeOldEntries(t *testing.T, c *Cluster, name string) (values []kv.Entry) {
	t.Helper()
	version := kv.Version{Time: kv.Reading(time.Now().Add(-time.Second).UnixMilli()), Node: 7}
	for i := range 60 {
		values = append(values, kv.Entry{Key: fmt.Append(nil, name, "-", i), Value: []byte("v"), Version: version})
	}
	tombstone := kv.Entry{Key: []byte("deleted"), Deleted: true, Version: version}
	must(t, c.Store(name).Apply(t.Context(), append(values, tombstone), nil))
	return values
}

func TestForcedRemovalKeepsLastCopiesBelowFloorAndThreshold(t *testing.T) {
	t.Parallel()
	Bubble(t, func(t *testing.T) {
		c := New(t, Options{Nodes: []string{"n1", "n2", "n3", "n4"}, Replicas: 4, Partitions: 8})
		for _, name := range c.Live() {
			c.Kill(name)
		}
		values := storeOldEntries(t, c, "n1")
		setCeiling(t, c, "n2")
		setThresholds(t, c, "n2")
		c.Restart("n1")
		c.Restart("n2")
		c.Pass(10 * time.Second)
		c.Await("the forced removal", func() error { return c.Forget(t.Context(), "n1", "n3", true) })
		c.setMember("n4", false)
		c.AwaitSettled()
		must(t, c.CheckSame())
		wantEntries(t, c, "n2", values, false)
		gone(t, c, "deleted")
	})
}
