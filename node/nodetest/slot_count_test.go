package nodetest

import (
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/store/keyhash"
	"github.com/thunderdb/thunderdb/node"
)

func TestSlotCountFollowsEveryChange(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		slots := keyhash.SlotRangeOf(keyhash.Slot("a"), 3) // It does not contain b.
		expect := func(after string, keys, expiring int64) {
			got, err := c.Node("n1").CountSlots(t.Context(), slots)
			if want := (node.KeyCount{Keys: keys, Expiring: expiring, Agreed: true}); err != nil || got != want {
				t.Errorf("after %s: got %+v, %v; want %+v", after, got, err, want)
			}
		}
		for _, step := range []struct {
			command        string
			keys, expiring int64
		}{
			{"SET a 1", 1, 0},
			{"MSET {a}1 1 {a}2 1 {a}3 1 b 1", 4, 0},
			{"DEL {a}1 b", 3, 0},
			{"EXPIRE a 9999", 3, 1},
			{"RENAME a {a}2", 2, 1},
			{"MOVE {a}2 1", 1, 0},
			{"FLUSHDB", 0, 0},
			{"SET a 1 EX 5", 1, 1},
		} {
			c.doLine("n2", step.command)
			expect(step.command, step.keys, step.expiring)
			c.Pass(3 * time.Second)
			expect("the write-back of "+step.command, step.keys, step.expiring)
		}
		c.Pass(3 * time.Second)
		expect("the expiry", 0, 0)
	})
}
