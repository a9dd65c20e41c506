package nodetest

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/txn"
)

// largeTransaction exceeds the base limits, and fits a node with 512 MiB of work memory.
type largeTransaction struct {
	run     func(*redisConn) string // sets the key "mark"
	refusal string
}

var (
	largeArguments = largeTransaction{
		func(r *redisConn) string {
			probes := slices.Repeat([][]string{{"SISMEMBER", "set", strings.Repeat("v", 1<<20)}}, 33)
			return r.multi(append(probes, []string{"SET", "mark", "1"})...)
		},
		"its arguments exceed the limit of 32 MiB",
	}
	largeWrites = largeTransaction{
		func(r *redisConn) string {
			const script = "for i = 1, 68 do redis.call('SETRANGE', 'k'..i, 1e6, 'x') end return redis.call('SET', KEYS[1], 1)"
			return r.pipeline([]string{"EVAL", script, "2", "mark", "k1"})[0]
		},
		"it writes more than 64 MiB",
	}
	manyKeys = largeTransaction{
		func(r *redisConn) string {
			return r.multi(append([]string{"EXISTS"}, numberedKeys(100_001)...), []string{"SET", "mark", "1"})
		},
		"it uses more than 100000 keys",
	}
)

func numberedKeys(count int) (keys []string) {
	for i := range count {
		keys = append(keys, fmt.Sprint("k", i+1))
	}
	return keys
}

func (c *txnCluster) runLarge(through string, large largeTransaction) string {
	conn := c.dial(through)
	defer conn.close()
	return large.run(conn)
}

func (c *txnCluster) expectRefusal(through string, large largeTransaction, cause string) {
	c.t.Helper()
	if got := c.runLarge(through, large); !hasCode(got, "ERR") || !strings.Contains(got, cause) {
		c.t.Errorf("got %.300q, want %q", got, cause)
	}
	c.expect("0", through, "EXISTS", "mark", "k1")
}

func TestTransactionLimitsFollowMemory(t *testing.T) {
	t.Parallel()
	for name, large := range map[string]largeTransaction{"arguments": largeArguments, "writes": largeWrites, "keys": manyKeys} {
		txnRounds(t, name, Options{}, func(t *testing.T, c *txnCluster) {
			_, others := c.someExecutor()
			c.memory.Store(16 << 20)
			c.expectRefusal(others[0], large, "memory")
			c.memory.Store(512 << 20)

			small := c.process(others[1]) // it could be the next executor
			small.memory.Store(16 << 20)
			c.expectRefusal(others[0], large, large.refusal+", the limit for the member with the least memory")
			small.memory.Store(0)

			if got := c.runLarge(others[0], large); failed(got) {
				t.Errorf("with enough memory: %.300q", got)
			}
			c.expect("1", others[1], "GET", "mark")
			c.awaitFreeMemory()
		})
	}
}

func TestTransactionLimitsAllowATakeover(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		executor, others := c.someExecutor()
		c.trap.arm(txn.StepSpill, 0, func(string) {
			c.trap.step, c.trap.skip = txn.StepReply, 0
			c.trap.fault = func(name string) { c.Kill(name); c.memory.Store(smallPool) }
		})
		if got := c.runLarge(others[0], largeWrites); got != "OK" || slices.Contains(c.Live(), executor) {
			t.Fatalf("got %.300q with %v alive", got, c.Live())
		}
		for _, key := range numberedKeys(68) {
			c.expect("x", others[1], "GETRANGE", key, "1000000", "-1")
		}
	})
}

func TestScriptHeapFollowsMemory(t *testing.T) {
	t.Parallel()
	const script = "local t = {} for i = 1, 8 do t[i] = string.rep('x', 1e7) end return #t"
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		for _, keys := range [][]string{{"1", "a"}, {"2", "a", "b"}} { // at the client's node, and at the executor
			eval := append([]string{"EVAL", script}, keys...)
			c.memory.Store(512 << 20)
			c.expect("8", "n1", eval...)
			c.memory.Store(32 << 20)
			if got := c.do("n1", eval...); !hasCode(got, "ERR") || !strings.Contains(got, "not enough memory") {
				t.Errorf("with little memory: %.300q", got)
			}
		}
	})
}

// There is time to read the keys, but not to validate them too. The client must learn that nothing was changed.
func TestTransactionLimitsStopALateValidation(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		executor, _ := c.someExecutor()
		c.Network().TransitAll(Transit{Delay: 120 * time.Millisecond})
		c.expectRefusal(executor, largeTransaction{run: func(r *redisConn) string {
			return r.multi(append([]string{"EXISTS"}, numberedKeys(20_000)...), []string{"SET", "mark", "1"})
		}}, "exceeded the time limit")
	})
}
