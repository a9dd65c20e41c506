package nodetest

import (
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"
)

// newestPhases returns the phases of the newest entry of a node's slow log.
func (c *txnCluster) newestPhases(name string) map[string]time.Duration {
	c.t.Helper()
	conn := c.dial(name)
	defer conn.close()
	phases := map[string]time.Duration{}
	for _, m := range regexp.MustCompile(`(\w+_wait|running) (\d+)`).FindAllStringSubmatch(conn.pipeline([]string{"SLOWLOG", "GET", "1", "WITHTIMES"})[0], -1) {
		micros, _ := strconv.Atoi(m[2])
		phases[m[1]] = time.Duration(micros) * time.Microsecond
	}
	return phases
}

func TestSlowLogSaysWhereTheTimeWent(t *testing.T) {
	t.Parallel()
	for _, long := range []int64{0, 1} {
		txnRounds(t, strconv.FormatInt(long, 10)+"-", Options{}, func(t *testing.T, c *txnCluster) {
			_, others := c.someExecutor()
			c.longEvery.Store(long)
			// A slow commit counts as waiting for replicas, and a request behind it waits for the executor.
			c.stallExecutor(others[0], 3*time.Second)
			c.expect("1", others[1], "MSETNX", "c", "1", "d", "2")
			c.Pass(time.Second)
			if got := c.newestPhases(others[1]); got["executor_wait"] < 2*time.Second || got["replica_wait"] > time.Second {
				t.Errorf("behind the stall: %v", got)
			}
			if got := c.newestPhases(others[0]); long == 0 && (got["replica_wait"] < 3*time.Second || got["executor_wait"] > time.Second) {
				t.Errorf("in the stall: %v", got)
			}
		})
	}
}

func TestWaiterThatWakesInTheBackgroundCanBlockAgain(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(_ *testing.T, c *txnCluster) {
		_, others := c.someExecutor()
		c.expect("1-0", others[0], "XADD", "events", "1-0", "f", "v")
		got := c.block(others[1], "XREAD", "BLOCK", "0", "STREAMS", "events", "9-0")
		c.longEvery.Store(1)
		c.expect("2-0", others[0], "XADD", "events", "2-0", "f", "v")
		c.Pass(time.Second)
		c.expect("10-0", others[0], "XADD", "events", "10-0", "f", "v")
		if reply := got(); !strings.Contains(reply, "10-0") {
			c.t.Errorf("got %s", reply)
		}
	})
}
