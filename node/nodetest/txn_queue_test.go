package nodetest

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// block sends a command that blocks, and returns once the executor has registered it.
func (c *txnCluster) block(name string, args ...string) (reply func() string) {
	c.t.Helper()
	layer, replies := c.process(name).layer, make(chan string, 1)
	before := layer.Stats().Blocked
	c.running.Go(func() { replies <- c.do(name, args...) })
	c.Await(args[0]+" to block", func() error {
		if layer.Stats().Blocked == before {
			return fmt.Errorf("%s has %d blocked clients", name, before)
		}
		return nil
	})
	return func() string {
		select {
		case reply := <-replies:
			return reply
		case <-time.After(c.opts.Patience):
			return "no reply"
		}
	}
}

// someExecutor makes a node the executor, and returns its name and those of the others.
func (c *txnCluster) someExecutor() (executor string, others []string) {
	c.t.Helper()
	c.expect("1", c.Live()[0], "MSETNX", "first", "1", "second", "2")
	executor = c.executor()
	return executor, c.others(executor)
}

func TestQueueServesWaitersInArrivalOrder(t *testing.T) {
	t.Parallel()
	for name, event := range map[string]func(*txnCluster, string){
		"no fault":       func(*txnCluster, string) {},
		"long requests":  func(c *txnCluster, _ string) { c.longEvery.Store(1) },
		"killed":         func(c *txnCluster, executor string) { c.Kill(executor); c.Pass(5 * time.Second) },
		"just killed":    func(c *txnCluster, executor string) { c.Kill(executor) },
		"just shut down": func(c *txnCluster, executor string) { c.Stop(executor) },
	} {
		txnRounds(t, name, Options{Nodes: five}, func(t *testing.T, c *txnCluster) {
			dice := rand.New(rand.NewPCG(c.Seed(), 7))
			executor, others := c.someExecutor()
			var got []func() string
			var want []string
			push := []string{"RPUSH", "queue"}
			for i := range 10 {
				element, through := fmt.Sprint("job", i), others[dice.IntN(len(others))]
				push = append(push, element)
				if dice.IntN(2) == 0 {
					got, want = append(got, c.block(through, "BLPOP", "idle", "queue", "0")), append(want, array("queue", element))
				} else {
					got, want = append(got, c.block(through, "BLMOVE", "queue", "taken", "LEFT", "RIGHT", "0")), append(want, element)
				}
			}
			event(c, executor)
			c.expect("10", others[dice.IntN(len(others))], push...)
			for i := range got {
				if reply := got[i](); reply != want[i] {
					t.Errorf("waiter %d got %s, want %s", i, reply, want[i])
				}
			}
		})
	}
}

// A waiter that is gone takes nothing, although the executor has not heard that it has left.
func TestQueueSkipsDepartedWaiter(t *testing.T) {
	t.Parallel()
	for name, depart := range map[string]func(c *txnCluster, name string, reply func() string){
		"killed":    func(c *txnCluster, name string, _ func() string) { c.Kill(name) },
		"restarted": func(c *txnCluster, name string, _ func() string) { c.Kill(name); c.Restart(name); c.AwaitSettled() },
		"gave up during a partition": func(c *txnCluster, name string, reply func() string) {
			c.Network().Partition(Break, []string{name}, c.others(name))
			if got := reply(); !failed(got) {
				c.t.Errorf("the waiter got %s", got)
			}
			c.Pass(time.Second)
			c.Heal()
			c.AwaitSettled()
		},
	} {
		txnRounds(t, name, Options{}, func(t *testing.T, c *txnCluster) {
			executor, others := c.someExecutor()
			gone, next := c.block(others[0], "BLPOP", "queue", "0"), c.block(others[1], "BLPOP", "queue", "0")
			depart(c, others[0], gone)
			c.expect("2", executor, "RPUSH", "queue", "a", "b")
			if got := next(); got != "[queue a]" {
				t.Errorf("the remaining waiter got %s", got)
			}
			c.expect("[b]", executor, "LRANGE", "queue", "0", "-1")
			c.awaitNoClaims()
		})
	}
}

// queueLoad pushes and pops through fixed nodes, and tolerates no error.
type queueLoad struct {
	*clients
	c *txnCluster

	mu     sync.Mutex     // guards what follows
	pushed int            // elements are numbered from 1
	popped map[string]int // how often
	moved  []string
}

func (q *queueLoad) produce(dice *rand.Rand) {
	push := []string{"RPUSH", "queue"}
	q.mu.Lock()
	for range 1 + dice.IntN(8) { // enough to make a tree at times
		q.pushed++
		push = append(push, pad(fmt.Sprint(q.pushed)))
	}
	q.mu.Unlock()
	if reply := q.c.do(q.node(dice, ""), push...); failed(reply) {
		q.c.t.Errorf("RPUSH: %s", reply)
	}
}

func (q *queueLoad) consume(dice *rand.Rand) {
	args := []string{"BLPOP", "queue", "0.3"}
	if dice.IntN(2) == 0 {
		args = []string{"BLMOVE", "queue", "taken", "LEFT", "RIGHT", "0.3"}
	}
	reply := q.c.do(q.node(dice, ""), args...)
	q.mu.Lock()
	defer q.mu.Unlock()
	switch parts := elements(reply); {
	case failed(reply):
		q.c.t.Errorf("%s: %s", args[0], reply)
	case reply == "nil":
	case args[0] == "BLMOVE":
		q.moved = append(q.moved, reply)
		fallthrough
	default:
		q.popped[parts[len(parts)-1]]++
	}
}

func TestQueueDeliversExactlyOnce(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{Nodes: five}, func(t *testing.T, c *txnCluster) {
		executor, others := c.someExecutor()
		dice := rand.New(rand.NewPCG(c.Seed(), 7))
		c.longEvery.Store(5)
		dice.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
		q := &queueLoad{clients: c.newClients(others[:2], 10*time.Millisecond), c: c, popped: map[string]int{}}
		defer q.stop()
		for id := range 5 {
			dice := q.dice(id)
			q.start(dice, func(context.Context) {
				if id > 0 {
					q.consume(dice)
					return
				}
				c.Pass(within(dice, 300*time.Millisecond))
				if q.ctx.Err() == nil {
					q.produce(dice)
				}
			})
		}
		for _, victim := range []string{executor, others[2], others[3], executor} {
			c.Pass(500*time.Millisecond + within(dice, time.Second))
			c.Kill(victim)
			c.Pass(within(dice, 2*time.Second))
			c.Restart(victim)
			c.AwaitSettled()
		}
		q.stop()
		q.verify(t)
	})
}

func (q *queueLoad) verify(t *testing.T) {
	t.Helper()
	if len(q.popped) < 50 {
		t.Errorf("only %d elements were popped", len(q.popped))
	}
	for _, element := range elements(q.c.do(q.nodes[0], "LRANGE", "queue", "0", "-1")) {
		q.popped[element]++
	}
	want := map[string]int{}
	for i := range q.pushed {
		want[fmt.Sprint(i+1)] = 1
	}
	if !maps.Equal(q.popped, want) {
		t.Errorf("of %d elements, these were popped or remain: %v", q.pushed, q.popped)
	}
	taken := elements(q.c.do(q.nodes[0], "LRANGE", "taken", "0", "-1"))
	slices.Sort(taken)
	if !slices.Equal(taken, slices.Sorted(slices.Values(q.moved))) {
		t.Errorf("BLMOVE returned %s, and its destination has %s", strings.Join(q.moved, " "), taken)
	}
}
