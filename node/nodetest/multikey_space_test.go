package nodetest

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/vocab/sizing"
)

// A transaction needs twice the space of its values.
func TestMSETIsStoredWhollyOrRefusedAsTheStoresFill(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", fullStores, func(t *testing.T, c *txnCluster) {
		const valueSize = 10_000
		value := strings.Repeat("v", valueSize)
		c.expect("OK", "n1", "MSET", "a", "1", "b", "2")
		free, _ := c.Node("n1").Room()
		capacity := int(free) / valueSize

		for _, count := range []int{capacity * 5 / 4, capacity * 3 / 4} {
			tooMany := numberedKeys(count)
			if reply := c.do("n2", msetAll(tooMany, value)...); !hasCode(reply, "OOM") {
				t.Errorf("MSET of %d values with space for %d: %s", count, capacity, reply)
			}
			c.expect("0", "n3", onKeys("EXISTS", tooMany)...)
		}

		keys := numberedKeys(capacity / 3)
		c.expect("OK", "n2", msetAll(keys, value)...)
		c.expect(strconv.Itoa(len(keys)), "n3", onKeys("EXISTS", keys)...)
	})
}

func TestDELFreesScarceSpaceBeforeItReplies(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", fullStores, func(_ *testing.T, c *txnCluster) {
		value := strings.Repeat("v", 10_000)
		keys := numberedKeys(2000)
		c.untilFull(func(n int) []string { return []string{"SET", keys[n], value} })
		c.expect("10", "n2", onKeys("DEL", keys[:10])...)
		c.expect("OK", "n2", "SET", "new", value)
	})
}

// leaveFree makes every store report a number of free bytes, and waits until the executor has measured that.
func (c *txnCluster) leaveFree(bytes int64) {
	for _, name := range c.Live() {
		held := c.life(name).store.Stats(0)
		c.machines.Store(name, machine{capacity: sizing.Uncompressed(held.Entries, held.Bytes) + bytes})
	}
	c.Pass(11 * time.Second)
}

// The values would fit as plain writes, but readers could then see half of them.
func TestMSETWithoutSpaceForATransactionChangesNothing(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		const valueSize = 10_000
		c.expect("OK", "n1", "MSET", "a", "1", "b", "2")
		c.leaveFree(3 * valueSize)
		if reply := c.do("n1", msetAll([]string{"a", "new"}, strings.Repeat("v", valueSize))...); !hasCode(reply, "OOM") {
			t.Errorf("MSET returns %s, want OOM", reply)
		}
		c.expect("[1 2 nil]", "n2", "MGET", "a", "b", "new")
		c.expect("2", "n3", "DEL", "a", "b", "new")
	})
}
