package nodetest

import (
	"testing"

	"github.com/thunderdb/thunderdb/node"
)

func TestWatchNoticesAFlushOfAKeyCachedAsMissing(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		executor, _ := c.someExecutor()
		conn := c.dial(executor)
		defer conn.close()
		conn.pipeline([]string{"WATCH", "k"})
		c.expect("nil", executor, "EVAL", "redis.call('GET', 'other') return redis.call('GET', 'k')", "2", "k", "other")
		c.expect("OK", executor, "SET", "k", "1")
		must(t, c.Node(executor).Flush(t.Context(), node.AllDatabases))
		if got := conn.multi([]string{"INCR", "k"}, []string{"INCR", "other"}); got != "nil" {
			t.Errorf("EXEC returned %s", got)
		}
	})
}
