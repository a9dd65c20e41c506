package nodetest

import (
	"strconv"
	"strings"
	"testing"
)

func TestMSETNeedsOnlyTheSpaceOfItsValues(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", fullStores, func(t *testing.T, c *txnCluster) {
		const valueSize = 10_000
		value := strings.Repeat("v", valueSize)
		c.expect("OK", "n1", "MSET", "a", "1", "b", "2")
		free, _ := c.Node("n1").Room()
		capacity := int(free) / valueSize

		tooMany := numberedKeys(capacity * 5 / 4)
		if reply := c.do("n2", msetAll(tooMany, value)...); !hasCode(reply, "OOM") {
			t.Errorf("MSET of more than the free space: %s", reply)
		}
		c.expect("0", "n3", onKeys("EXISTS", tooMany)...)

		keys := numberedKeys(capacity * 3 / 4)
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
