package nodetest

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestWriteRunsOnlyTheWaitersThatItServes(t *testing.T) {
	t.Parallel()
	const waiters = 40
	for name, test := range map[string]struct {
		wait, write string
		served      int
	}{
		"list":           {"BLPOP idle k 0", "RPUSH k a b", 2},
		"move":           {"BLMOVE k taken LEFT LEFT 0", "RPUSH k a", 1},
		"sorted set":     {"BZPOPMIN k 0", "ZADD k 1 a", 1},
		"another type":   {"BZPOPMIN k 0", "RPUSH k a", 0},
		"group":          {"XREADGROUP GROUP g c# BLOCK 0 STREAMS s >", "XADD s 1-1 f v", 1},
		"many groups":    {"XREADGROUP GROUP g# c BLOCK 0 STREAMS s >", "XREADGROUP GROUP g new STREAMS s >", 0},
		"stream, no add": {"XREAD BLOCK 0 STREAMS s $", "XGROUP CREATE s other 0", 0},
	} {
		txnRounds(t, name, Options{}, func(t *testing.T, c *txnCluster) {
			executor, others := c.someExecutor()
			c.expect("OK", executor, "XGROUP", "CREATE", "s", "g", "0", "MKSTREAM")
			for i := range waiters {
				c.expect("OK", executor, "XGROUP", "CREATE", "s", fmt.Sprint("g", i), "0")
			}
			runs := func() int { return int(c.process(executor).layer.Stats().Runs) }
			before := runs()
			for i := range waiters {
				c.block(others[0], strings.Fields(strings.ReplaceAll(test.wait, "#", fmt.Sprint(i)))...)
			}
			if n := runs() - before; n > 4*waiters {
				t.Errorf("%d runs to block %d clients", n, waiters)
			}
			before = runs()
			if reply := c.do(others[1], strings.Fields(test.write)...); failed(reply) {
				t.Fatal(reply)
			}
			c.Pass(time.Second)
			if n, left := runs()-before, c.process(others[0]).layer.Stats().Blocked; n > 10 || int(left) != waiters-test.served {
				t.Errorf("the write took %d runs, and left %d of %d clients blocked", n, left, waiters)
			}
		})
	}
}

func TestWaitersOfEveryClassAreServed(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		executor, others := c.someExecutor()
		for _, group := range []string{"g", "h"} {
			c.expect("OK", executor, "XGROUP", "CREATE", "s", group, "0", "MKSTREAM")
		}
		const first, second = "[[s [[1-1 [f v]]]]]", "[[s [[9-1 [f v]]]]]"
		var replies []func() string
		var want []string
		for _, w := range [][2]string{
			{"XREAD BLOCK 0 STREAMS s 5-0", second},
			{"XREADGROUP GROUP g a BLOCK 0 STREAMS s >", first},
			{"XREADGROUP GROUP g b BLOCK 0 STREAMS s >", second},
			{"XREADGROUP GROUP h a BLOCK 0 STREAMS s >", first},
			{"XREAD BLOCK 0 STREAMS s $", first},
		} {
			replies, want = append(replies, c.block(others[0], strings.Fields(w[0])...)), append(want, w[1])
		}
		c.expect("1-1", others[1], "XADD", "s", "1-1", "f", "v")
		c.expect("9-1", others[1], "XADD", "s", "9-1", "f", "v")
		for i, reply := range replies {
			if got := reply(); got != want[i] {
				t.Errorf("waiter %d got %s, want %s", i, got, want[i])
			}
		}
	})
}

func TestBlockedGroupReadFailsWhenItsStreamExpires(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		executor, others := c.someExecutor()
		c.expect("OK", executor, "XGROUP", "CREATE", "s", "g", "$", "MKSTREAM")
		c.expect("1", executor, "PEXPIRE", "s", "3000")
		plain := c.block(others[0], "XREAD", "BLOCK", "0", "STREAMS", "s", "$")
		var grouped []func() string
		for _, consumer := range []string{"a", "b"} {
			grouped = append(grouped, c.block(others[0], "XREADGROUP", "GROUP", "g", consumer, "BLOCK", "0", "STREAMS", "s", ">"))
		}
		for _, reply := range grouped {
			if got := reply(); !hasCode(got, "NOGROUP") {
				t.Errorf("XREADGROUP got %s", got)
			}
		}
		c.expect("1-1", executor, "XADD", "s", "1-1", "f", "v")
		if got := plain(); got != "[[s [[1-1 [f v]]]]]" {
			t.Errorf("XREAD got %s", got)
		}
	})
}

func TestShutdownClosesABlockedConnectionWithoutAReply(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		executor, others := c.someExecutor()
		for _, name := range []string{others[0], executor} {
			reply := c.block(name, "BLPOP", "queue", "0")
			c.Stop(name)
			if got := reply(); got != replyLost {
				t.Errorf("BLPOP through %s got %s", name, got)
			}
		}
	})
}
