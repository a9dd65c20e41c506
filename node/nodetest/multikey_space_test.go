package nodetest

import (
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/vocab/sizing"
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

// leaveFree makes every store report a number of free bytes, and waits until the executor has measured that.
func (c *txnCluster) leaveFree(bytes int64) {
	for _, name := range c.Live() {
		held := c.life(name).store.Stats(0)
		c.machines.Store(name, machine{capacity: sizing.Uncompressed(held.Entries, held.Bytes) + bytes})
	}
	c.Pass(11 * time.Second)
}

// Readers can see half of such an MSET. Its node must count it, and each of its keys must stay linearizable.
func TestMSETWithoutSpaceForATransactionIsCountedAndAtomicPerKey(t *testing.T) {
	t.Parallel()
	const (
		commands  = 6
		valueSize = 10_000
	)
	var load *txnLoad
	txnScenario(t, Options{}, func(t *testing.T, c *txnCluster) {
		load = c.newLoad(0, nil)
		c.expect("OK", "n1", "MSET", "a", "1", "b", "2")
		c.net.Transit("n1", "n3", Transit{Delay: 20 * time.Millisecond}) // The keys that n3 owns are written later.
		value := strings.Repeat("v", valueSize)
		for i := range commands {
			c.leaveFree(3 * valueSize)
			group := fmt.Sprint("g", i)
			var clients sync.WaitGroup
			for client, name := range []string{"n1", "n2", "n3"} {
				s := &txnSession{txnLoad: load, conn: c.dial(name), client: client, group: group}
				clients.Go(func() {
					defer s.conn.close()
					if client == 0 {
						s.plain([]string{"MSET", s.key("a"), value, s.key("b"), value})
						return
					}
					for range 20 {
						s.plain([]string{"MGET", s.key("a"), s.key("b")})
					}
				})
			}
			clients.Wait()
			c.expect("2", "n2", "EXISTS", group+"a", group+"b")
		}
		if got := c.ranPerKey(); got != commands {
			t.Errorf("%d commands were counted as atomic only per key, want %d", got, commands)
		}
	})
	load.check(t)
}
