package nodetest

import (
	"fmt"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/kv"
)

func TestExportWhileStoresRejectWrites(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		nodes   []string
		refusal error
	}{
		"one failing store": {[]string{"n1"}, kv.ErrUnavailable},
		"three full stores": {three, ErrBrimful},
	} {
		txnRounds(t, name, Options{Nodes: test.nodes}, func(t *testing.T, c *txnCluster) {
			failStores := func(err error) {
				for _, name := range test.nodes {
					c.FailStore(name, err)
				}
			}
			push := func(from, to int) {
				for i := from; i < to; i++ {
					c.expect(fmt.Sprint(i+1), "n1", "RPUSH", "list", strings.Repeat(fmt.Sprint(i%10), 1000))
				}
			}
			c.msetRange("n1", 0, exportedKeys, "old")
			push(0, 100)
			c.awaitNoClaims()
			push(100, 110) // These commits are only in the journals.
			c.msetRange("n1", exportedKeys-4, exportedKeys+4, "new")
			c.expect("2", "n1", "DEL", "k0", "k1")
			failStores(test.refusal)

			got := c.stallExport("n1", 0)
			outlasted := c.stallExport("n1", 0)
			if !got.snapshot.Frozen() {
				t.Fatal("the export has opened an ordinary snapshot")
			}
			found, err := got.finish()
			must(t, err)

			failStores(nil)
			c.awaitNoClaims()
			c.stallExport("n1", 0).expect(found)
			c.msetRange("n1", 0, 4, "later")
			outlasted.expectLost("resumed")
		})
	}
}
