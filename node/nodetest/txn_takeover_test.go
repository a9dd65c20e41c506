package nodetest

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/txn"
)

// takeover names the five nodes by their part in a takeover.
type takeover struct {
	*txnCluster
	old, successor, relay string // the replicas of the journal's head
	a, b                  string
}

// stallOld keeps the old executor busy for 3 s, and hides it from its successor.
func (c takeover) stallOld() {
	c.stall.Store(int64(3 * time.Second))
	c.Pass(time.Second) // it validates every 0.5 s, and then heartbeats wait for it
	c.Network().RefuseDials(c.successor, c.old)
}

func TestWaitersKeepTheirOrderAcrossATakeover(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		waiters   func(takeover) []string
		extraKeys int
		fault     func(takeover)
	}{
		"their nodes share a relay": {
			waiters: func(c takeover) []string { return []string{c.a, c.b, c.a, c.b} },
			fault: func(c takeover) {
				c.Network().RefuseDials(c.a, c.successor)
				c.Network().RefuseDials(c.b, c.successor)
				c.Kill(c.old)
			},
		},
		"a frame is stuck at the old executor": {
			waiters: func(c takeover) []string { return []string{c.a, c.successor} },
			fault:   takeover.stallOld,
		},
		"a relayed frame is stuck there": {
			waiters: func(c takeover) []string { return []string{c.a, c.successor} },
			fault: func(c takeover) {
				c.Network().RefuseDials(c.a, c.old)
				c.Network().RefuseDials(c.a, c.successor)
				c.Pass(time.Second)
				c.stallOld()
			},
		},
		"they fill several frames": {
			waiters:   func(c takeover) []string { return []string{c.a, c.a, c.a, c.a, c.b} },
			extraKeys: 400,
			fault:     func(c takeover) { c.Kill(c.old) },
		},
	} {
		txnRounds(t, name, Options{Nodes: five}, func(t *testing.T, c *txnCluster) {
			old, others := c.someExecutor()
			head := c.process(old).Substrate.Replicas(namespace.Internal.Key([]byte(claim.HeadName)))
			rest := slices.DeleteFunc(others, func(name string) bool { return slices.Contains(head, name) })
			nodes := takeover{c, old, head[1], head[2], rest[0], rest[1]}

			pop := slices.Concat([]string{"BLPOP", "queue"}, slices.Repeat([]string{strings.Repeat("k", 1000)}, test.extraKeys), []string{"0"})
			push := []string{"RPUSH", "queue"}
			var replies []func() string
			for i, through := range test.waiters(nodes) {
				replies, push = append(replies, c.block(through, pop...)), append(push, fmt.Sprint(i))
			}
			test.fault(nodes)
			c.expect(fmt.Sprint(len(replies)), nodes.successor, push...)
			for i, reply := range replies {
				if got := reply(); got != array("queue", fmt.Sprint(i)) {
					t.Errorf("waiter %d got %s", i, got)
				}
			}
		})
	}
}

func TestResentWaiterOutlastsAnOutageOfItsKey(t *testing.T) {
	t.Parallel()
	txnRounds(t, "two of five", Options{Nodes: five}, func(t *testing.T, c *txnCluster) {
		old, others := c.someExecutor()
		replicas := c.process(old).Substrate.Replicas
		head := replicas(namespace.Internal.Key([]byte(claim.HeadName)))
		rest := slices.DeleteFunc(others, func(name string) bool { return slices.Contains(head, name) })
		key := "queue"
		for on := replicas([]byte(key)); !slices.Contains(on, old) || !slices.Contains(on, rest[0]); on = replicas([]byte(key)) {
			key += "+"
		}
		first, second := c.block(rest[1], "BLPOP", key, "0"), c.block(head[1], "BLPOP", key, "0")
		timed := c.block(rest[1], "BLPOP", key, "20")
		c.Kill(rest[0])
		c.Kill(old)
		c.Pass(30 * time.Second)
		if got := timed(); got != "nil" {
			t.Errorf("the waiter with a timeout got %s", got)
		}
		c.Restart(rest[0])
		c.Pass(10 * time.Second)
		c.expect("2", head[1], "RPUSH", key, "a", "b")
		if got, want := first()+second(), array(key, "a")+array(key, "b"); got != want {
			t.Errorf("the waiters got %s, want %s", got, want)
		}
	})
}

// An executor that resigns drops its segments from the journal, and is killed before it has deleted them.
func TestSegmentsAreFreedAfterACrashDuringResignation(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(_ *testing.T, c *txnCluster) {
		executor, others := c.someExecutor()
		c.expect("40", others[0], pushes("list", 0, 40)...) // too large for the journal's head
		c.trap.arm(txn.StepTruncate, 0, c.Kill)
		c.Stop(executor)
		c.awaitVictim()
		c.Restart(executor)
		c.AwaitSettled()
		c.expect("1", others[0], "DEL", "list")
		c.awaitNoPages()
	})
}

// An executor is killed while it holds the claims on the internal keys of an import, which nobody continues.
func TestAbandonedImportIsFreedAfterACrash(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		const stagingTTL = 15 * time.Minute
		executor, others := c.someExecutor()
		layer := c.process(others[0]).layer
		in := layer.Import([]byte("list"), collection.List, nil, "abandoned", 0)
		for n := range 40 {
			must(t, in.Add(t.Context(), collection.Element{Name: []byte(pad(fmt.Sprint(n)))}))
		}
		must(t, in.Suspend(t.Context(), 1))
		c.Pass(5 * time.Second) // the journal drops the first part, so a takeover does not learn of its keys

		ctx, giveUp := context.WithCancel(t.Context())
		defer giveUp()
		c.trap.arm(txn.StepCommit, 0, func(name string) {
			giveUp()
			c.Kill(name)
		})
		if err := in.Suspend(ctx, 2); err == nil {
			t.Fatal("the second part was staged, though its executor was killed")
		}
		c.Restart(executor)
		c.AwaitSettled()
		c.Pass(stagingTTL)
		c.awaitNoPages()
	})
}
