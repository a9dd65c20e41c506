package nodetest

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// moveOne runs a transaction on two keys through a node, and returns the reply.
func (c *txnCluster) moveOne(through string) string {
	conn := c.dial(through)
	defer conn.close()
	return conn.multi([]string{"DECR", "from"}, []string{"INCR", "to"})
}

func TestTransactionsGetOOMWhileAQuorumIsCompletelyFull(t *testing.T) {
	t.Parallel()
	for _, hasExecutor := range []bool{false, true} {
		t.Run(fmt.Sprint("executor ", hasExecutor), func(t *testing.T) {
			t.Parallel()
			txnScenario(t, Options{}, func(t *testing.T, c *txnCluster) {
				want := array("-1", "1")
				if hasExecutor {
					c.moveOne("n1")
					want = array("-2", "2")
				}
				c.FailStore("n2", ErrBrimful)
				c.FailStore("n3", ErrBrimful)
				c.Pass(2 * time.Second)
				for _, name := range three {
					if reply := c.moveOne(name); !hasCode(reply, "OOM") {
						t.Errorf("through %s: %s", name, reply)
					}
				}
				c.FailStore("n2", nil)
				c.FailStore("n3", nil)
				c.Pass(3 * time.Second)
				if reply := c.moveOne("n1"); reply != want {
					t.Errorf("with space again: %s, want %s", reply, want)
				}
			})
		})
	}
}

func TestTransactionsSucceedOrNameTheSkewedClock(t *testing.T) {
	t.Parallel()
	for _, offset := range []time.Duration{time.Hour, -time.Hour, 3 * time.Second} {
		t.Run(offset.String(), func(t *testing.T) {
			t.Parallel()
			txnScenario(t, Options{}, func(t *testing.T, c *txnCluster) {
				c.moveOne("n1")
				skewed := c.executor()
				c.Clock(skewed).Set(offset)
				c.Pass(2 * time.Second)
				for _, name := range three {
					if reply := c.moveOne(name); failed(reply) {
						t.Errorf("through %s: %s", name, reply)
					}
				}
				// Without another member, every quorum includes the wrong clock.
				for _, name := range three {
					if name != skewed {
						c.Pass(time.Minute)
						c.Kill(name)
						break
					}
				}
				c.Pass(5 * time.Second)
				for _, name := range c.Live() {
					if reply := c.moveOne(name); failed(reply) && !strings.Contains(reply, "clock") {
						t.Errorf("with a member down, through %s: %s", name, reply)
					}
				}
			})
		})
	}
}
