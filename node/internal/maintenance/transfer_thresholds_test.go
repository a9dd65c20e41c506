package maintenance

import (
	"errors"
	"testing"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/replica"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

// copyToSpare copies the partition to the spare node of a growing cluster, first from node 0 and then from node 1.
func (c *cluster) copyToSpare() error {
	sources := topology.Group{Version: 1, Need: 2, Members: []ring.Member{c.nodes[0].member, c.nodes[1].member}}
	return c.nodes[spare].Compare(c.t.Context(), 2, []topology.Task{{Partition: 0, Groups: []topology.Group{sources}}})
}

func TestTransferSavesTheHighestGCThresholdOfItsSources(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		first, second int64 // the thresholds of the sources
		// If step is set, the first attempt fails there with err, on the given node.
		node int
		step string
		err  error
	}{
		"the lower one first":   {first: 20, second: 30},
		"the lower one last":    {first: 30, second: 20},
		"none at the last":      {first: 30},
		"after a failed save":   {first: 30, second: 20, node: spare, step: saveThresholds, err: kv.ErrUnavailable},
		"after a failed fence":  {first: 30, second: 20, node: spare, step: saveRing, err: kv.ErrUnavailable},
		"after a full store":    {first: 30, second: 20, node: spare, step: storeApply, err: kv.ErrFull},
		"after a failed source": {first: 20, second: 30, node: 1, step: answerDigests, err: peer.ErrUnavailable},
	} {
		runCluster(t, name, setup{growing: true}, func(t *testing.T, c *cluster) {
			c.nodes[0].put(value(testKey, 10))
			c.nodes[1].put(value(testKey, 10))
			c.nodes[0].raiseThreshold(test.first)
			c.nodes[1].raiseThreshold(test.second)
			if test.step != "" {
				c.nodes[test.node].fail(test.step, test.err)
				if err := c.copyToSpare(); !errors.Is(err, test.err) {
					t.Errorf("the first attempt: got %v, want %v", err, test.err)
				}
				c.nodes[test.node].disk.unhook(t)
				if threshold, _ := c.nodes[spare].saved(); threshold != 0 {
					t.Errorf("the failed attempt has saved threshold %d", threshold)
				}
			}
			must(t, c.copyToSpare())
			if threshold, _ := c.nodes[spare].saved(); threshold != 30 {
				t.Errorf("the saved threshold is %d, want 30", threshold)
			}
			c.checkHolders(testKey, []int{0, 1, spare})
		})
	}
}

func TestTransferIsIncompleteUntilTheFlushesOfItsSourcesAreSaved(t *testing.T) {
	t.Parallel()
	runCluster(t, "failed save", setup{growing: true}, func(t *testing.T, c *cluster) {
		flushed := replica.FlushTimes{kv.Reading(20)}
		must(t, c.nodes[0].Replica.TakeFlushes(t.Context(), flushed))
		target := c.nodes[spare]
		target.fail(saveFlushes, kv.ErrUnavailable)
		if err := c.copyToSpare(); !errors.Is(err, kv.ErrUnavailable) {
			t.Errorf("got %v, want %v", err, kv.ErrUnavailable)
		}
		target.disk.unhook(t)
		must(t, c.copyToSpare())
		if got := target.reopen().FlushTimes(); got != flushed {
			t.Errorf("the saved flush times are %v, want %v", got, flushed)
		}
	})
}

// Node 0 has a value from time 10 that node 1 lacks. A rewrite would show whether it is current, but has no quorum.
func TestTransferOfAValueBelowAGCThreshold(t *testing.T) {
	t.Parallel()
	raiseOwnThreshold := func(nodes []*testNode) { nodes[spare].raiseThreshold(20) }
	for name, test := range map[string]struct {
		merging []int
		prepare func(nodes []*testNode)
		cause   string // If it is set, the transfer fails after it has tried a rewrite.
		holders []int
		mark    int64
	}{
		"a source's mark proves it deleted": {
			prepare: func(nodes []*testNode) { nodes[1].mark(20) },
			holders: []int{0}, mark: 20,
		},
		"a source's mark is older than the value": {
			prepare: func(nodes []*testNode) {
				nodes[1].mark(5)
				nodes[1].raiseThreshold(20)
			},
			cause: "differ from a source below its GC threshold", holders: []int{0, spare},
		},
		"the target's threshold keeps it out": {prepare: raiseOwnThreshold, cause: "0 of 1 partitions were compared", holders: []int{0}},
		"it may be the last copy":             {merging: []int{spare}, prepare: raiseOwnThreshold, holders: []int{0, spare}},
	} {
		runCluster(t, name, setup{growing: true, merging: test.merging}, func(t *testing.T, c *cluster) {
			c.nodes[0].put(value(testKey, 10))
			test.prepare(c.nodes)
			target := c.nodes[spare]
			if err := c.copyToSpare(); test.cause == "" {
				must(t, err)
			} else {
				checkCause(t, err, test.cause)
			}
			if tried, want := target.settles.Load() > 0, test.cause != ""; tried != want {
				t.Errorf("tried a rewrite = %t, want %t", tried, want)
			}
			if _, mark := target.saved(); mark != test.mark {
				t.Errorf("the saved mark is %d, want %d", mark, test.mark)
			}
			c.checkHolders(testKey, test.holders)
		})
	}
}
