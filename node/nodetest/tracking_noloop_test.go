package nodetest

import (
	"testing"
	"time"
)

func TestNoLoopSuppressesCommandsOnSeveralKeys(t *testing.T) {
	t.Parallel()
	for _, options := range []string{"BCAST NOLOOP", "NOLOOP"} {
		txnRounds(t, options, Options{}, func(_ *testing.T, c *txnCluster) {
			for _, name := range []string{"n1", "n2"} {
				cc := c.cachingClient(name, options)
				for _, commands := range []string{
					"MSET a 1 b 1",
					"MGET a b;DEL a b;MGET a b",
					"UNLINK a b never",
					"MSET a 1 b 1;DEL a b;MSET a 2 b 2",
					"MSET a 3 b 3;DEL a",
				} {
					cc.do(commands)
					c.Pass(2 * time.Second)
					cc.expectMessages(commands)
				}
				cc.do("CLIENT TRACKING OFF")
			}
		})
	}
}

// The client may have read the other's value, although its node never has.
func TestNoLoopReportsAValueBetweenTwoDeletions(t *testing.T) {
	t.Parallel()
	for _, options := range []string{"BCAST NOLOOP", "NOLOOP"} {
		txnRounds(t, options, Options{}, func(t *testing.T, c *txnCluster) {
			cc := c.cachingClient("n1", options)
			other := c.cachingClient("n2", "")
			for _, commands := range []string{"SET a 1;DEL a", "MSET a 1 b 1;DEL a b"} {
				for _, pause := range []time.Duration{0, 3 * time.Second} {
					cc.do("DEL a b")
					c.Pass(pause)
					cc.fill("a", "GET a")
					other.do(commands)
					c.Pass(time.Second)
					cc.mu.Lock()
					if len(cc.cache) > 0 {
						t.Errorf("%s after %v was not reported", commands, pause)
					}
					cc.filling = ""
					cc.mu.Unlock()
				}
			}
		})
	}
}

func TestNoLoopTracksAReadThatFollowsAWriteInAPipeline(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(_ *testing.T, c *txnCluster) {
		cc := c.cachingClient("n1", "NOLOOP")
		for _, commands := range []string{
			"SET a 1;GET a",
			"GET a;DEL a b;GET a",
			"MULTI;SET a 1;GET a;EXEC",
			`EVAL "redis.call('del', 'a')" 1 a;GET a`,
		} {
			cc.do(commands)
			c.Pass(3 * time.Second)
			c.doLine("n2", "SET a theirs")
			cc.expectMessages(commands, "a")
		}
	})
}
