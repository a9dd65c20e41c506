package nodetest

import (
	"context"
	"fmt"
	"strconv"
	"testing"
	"time"
)

// steadyLoad sends transactions and plain commands through some nodes. It tolerates no error, and no
// wait above a limit of simulated time.
type steadyLoad struct {
	*clients
	longest []time.Duration // by client
}

func (c *txnCluster) startSteadyLoad(nodes []string, limit time.Duration) *steadyLoad {
	const clientsPerNode = 3
	l := &steadyLoad{c.newClients(nodes, 60*time.Millisecond), make([]time.Duration, clientsPerNode*len(nodes))}
	for id := range l.longest {
		through, round := nodes[id/clientsPerNode], 0
		expect := func(want string, args ...string) {
			began := time.Now()
			got := c.do(through, args...)
			l.longest[id] = max(l.longest[id], time.Since(began))
			if got != want || time.Since(began) > limit {
				c.t.Errorf("%.30q through %s: got %s after %v, want %s", args, through, got, time.Since(began), want)
			}
		}
		l.start(l.dice(id), func(context.Context) {
			round++
			key, count := fmt.Sprint("key", id, "-", round), strconv.Itoa(round)
			switch id % clientsPerNode {
			case 0:
				expect(count, "EVAL", "redis.call('SET', KEYS[2], 1) return redis.call('INCR', KEYS[1])", "2", fmt.Sprint("counter", id), key)
			case 1:
				expect("1", "INCR", key)
			case 2:
				expect("OK", "SET", key, count)
				expect(count, "GET", key)
			}
		})
	}
	return l
}

func (c *txnCluster) takeovers() (count int64) {
	for _, name := range c.Live() {
		count += c.process(name).layer.Stats().Takeovers
	}
	return count
}

// eachDialFault runs a test for dropped and for refused connections, on three and on five nodes.
func eachDialFault(t *testing.T, run func(t *testing.T, c *txnCluster, cut func(from, to string))) {
	t.Helper()
	for name, cut := range map[string]func(*Network, string, string){"dropped": (*Network).StallDials, "refused": (*Network).RefuseDials} {
		for _, nodes := range [][]string{three, five} {
			txnRounds(t, fmt.Sprint(name, len(nodes), "-"), Options{Nodes: nodes, Timeout: 10 * time.Second}, func(t *testing.T, c *txnCluster) {
				run(t, c, func(from, to string) { cut(c.Network(), from, to) })
			})
		}
	}
}

func TestExecutorThatReachesNoPeerIsReplaced(t *testing.T) {
	t.Parallel()
	eachDialFault(t, func(t *testing.T, c *txnCluster, cut func(from, to string)) {
		executor, others := c.someExecutor()
		first, second := c.block(others[1], "BLPOP", "queue", "0"), c.block(others[0], "BLPOP", "queue", "0")
		load := c.startSteadyLoad(others[:2], 2*time.Second)
		defer load.stop()
		c.Pass(time.Second)
		for _, other := range others {
			cut(executor, other)
		}
		c.expect("2", others[0], "RPUSH", "queue", "a", "b")
		if got := first() + second(); got != "[queue a][queue b]" {
			t.Errorf("the waiters got %s", got)
		}
		c.Pass(2 * time.Second)
		before := c.takeovers()
		c.Pass(12 * time.Second)
		load.stop()
		t.Logf("longest waits: %v", load.longest)
		c.Pass(12 * time.Second)
		if moves := c.takeovers() - before; moves != 0 {
			t.Errorf("the role moved %d more times during the cut", moves)
		}

		c.Heal()
		for range 20 {
			c.Pass(time.Second)
			c.expect("1", others[0], "EVAL", "redis.call('SET', KEYS[1], 1) return 1", "2", "a", "b")
		}
		if got := c.executor(); got != executor {
			t.Errorf("after the cut the executor is %s, want %s", got, executor)
		}
	})
}

func TestIdleExecutorThatReachesNoPeerIsReplaced(t *testing.T) {
	t.Parallel()
	eachDialFault(t, func(t *testing.T, c *txnCluster, cut func(from, to string)) {
		executor, others := c.someExecutor()
		for _, other := range others {
			cut(executor, other)
		}
		for _, other := range others {
			c.Pass(5 * time.Second)
			began := time.Now()
			c.expect("1", other, "MSETNX", other+"a", "1", other+"b", "2")
			if time.Since(began) > time.Second {
				t.Errorf("the transaction through %s took %v", other, time.Since(began))
			}
		}
	})
}

func TestCutBetweenTheExecutorAndOnePeerFailsNothing(t *testing.T) {
	t.Parallel()
	for _, direction := range []string{"outgoing", "incoming"} {
		t.Run(direction, func(t *testing.T) {
			t.Parallel()
			eachDialFault(t, func(t *testing.T, c *txnCluster, cut func(from, to string)) {
				executor, others := c.someExecutor()
				peer := others[c.Seed()%uint64(len(others))]
				waiter := c.block(peer, "BLPOP", "queue", "0")
				load := c.startSteadyLoad([]string{executor, peer}, 2*time.Second)
				defer load.stop()
				c.Pass(time.Second)
				if direction == "outgoing" {
					cut(executor, peer)
				} else {
					cut(peer, executor)
				}
				c.expect("1", executor, "RPUSH", "queue", "a")
				if got := waiter(); got != "[queue a]" {
					t.Errorf("the waiter got %s", got)
				}
				c.Pass(13 * time.Second)
				load.stop()
				t.Logf("longest waits: %v; %d takeovers", load.longest, c.takeovers())
			})
		})
	}
}

func TestSlowExecutorIsNotReplaced(t *testing.T) {
	t.Parallel()
	for name, slow := range map[string]func(c *txnCluster, executor string, others []string){
		"one peer is paused": func(c *txnCluster, _ string, others []string) {
			c.Pause(others[1])
			c.Pass(2 * time.Second)
			c.Resume(others[1])
		},
		"its network": func(c *txnCluster, executor string, others []string) {
			for _, other := range others {
				c.Network().Transit(executor, other, Transit{Delay: 100 * time.Millisecond, Jitter: 50 * time.Millisecond})
			}
		},
	} {
		txnRounds(t, name, Options{}, func(t *testing.T, c *txnCluster) {
			executor, others := c.someExecutor()
			load := c.startSteadyLoad(others[:1], 5*time.Second)
			defer load.stop()
			c.Pass(time.Second)
			slow(c, executor, others)
			c.Pass(4 * time.Second)
			load.stop()
			if count := c.takeovers(); count != 1 {
				t.Errorf("%d takeovers, want only the first", count)
			}
		})
	}
}
