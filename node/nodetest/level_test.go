package nodetest

import (
	"errors"
	"strings"
	"testing"
)

// A new node learns the ring from a member that has restarted without a quorum, but not the feature level. The data
// may not be migrated yet, so it must refuse clients.
func TestNodeThatDoesNotKnowTheFeatureLevelIsNotReady(t *testing.T) {
	t.Parallel()
	txnScenario(t, Options{}, func(t *testing.T, c *txnCluster) {
		for _, name := range three {
			c.Kill(name)
		}
		c.Start("n2")
		c.Start("n4")
		c.Await("a ring on n4", func() error {
			if c.Node("n4").Ring() == nil {
				return errors.New("it has none")
			}
			return nil
		})
		for _, args := range [][]string{{"RPUSH", "list", "a"}, {"EVAL", "return redis.call('incr', KEYS[1])", "1", "n"}, {"RENAME", "from", "to"}} {
			if reply := c.do("n4", args...); !strings.HasPrefix(reply, "-LOADING") && !strings.HasPrefix(reply, "-TRYAGAIN") {
				t.Errorf("%q: %s", args, reply)
			}
		}
		conn := c.dial("n4")
		defer conn.close()
		for _, args := range [][]string{{"FLUSHDB"}, {"KEYS", "*"}, {"SCAN", "0"}, {"RANDOMKEY"}, {"DBSIZE"}} {
			if reply := conn.pipeline([]string{"SELECT", "1"}, args)[1]; !failed(reply) {
				t.Errorf("%q in database 1: %s", args, reply)
			}
		}
		c.Start("n1")
		c.Start("n3")
		c.Await("transactions on n4", c.process("n4").layer.Enabled)
	})
}
