package maintenance

import "testing"

func TestBackfillTakesOverAMarkUnlessTheStoreIsFromTheMiddleOfAPass(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct{ threshold, wantMark int64 }{
		"between passes":                 {threshold: 5, wantMark: 20},
		"the threshold is past the mark": {threshold: 15, wantMark: 5},
	} {
		runCluster(t, name, setup{}, func(t *testing.T, c *cluster) {
			n := c.nodes[0]
			source := c.nodes[1]
			n.put(value("deleted", 10))
			n.mark(5)
			n.raiseThreshold(test.threshold)
			source.put(value("missed", 30))
			source.mark(20)
			must(t, n.Backfill(t.Context(), n.Ring.State(), map[uint64][]int{source.member.Storage: {0}}))
			if _, mark := n.saved(); mark != test.wantMark {
				t.Errorf("the saved mark is %d, want %d", mark, test.wantMark)
			}
			c.checkHolders("deleted", nil)
			c.checkHolders("missed", []int{0, 1})
		})
	}
}
