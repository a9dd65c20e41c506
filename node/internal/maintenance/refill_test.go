package maintenance

import (
	"testing"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/attempt"
)

func TestRefilledEntryPassesThePromiseFloorOnlyIfBothOtherReplicasHoldIt(t *testing.T) {
	t.Parallel()
	refilled := value(testKey, 10)
	for name, test := range map[string]struct {
		second kv.Entry
		want   bool
	}{
		"the same version": {refilled, true},
		"an older version": {value(testKey, 5), false},
		"no version":       {value("other", 10), false},
	} {
		runCluster(t, name, setup{}, func(t *testing.T, c *cluster) {
			c.nodes[1].put(refilled)
			c.nodes[2].put(test.second)
			n := c.nodes[0]
			ops := []kv.Op{{Verb: kv.Apply, Entry: refilled}}
			n.vouch(n.Ring.State())(t.Context(), ops)
			if got := string(ops[0].Tag) == attempt.Chosen; got != test.want {
				t.Errorf("passes = %t, want %t", got, test.want)
			}
		})
	}
}
