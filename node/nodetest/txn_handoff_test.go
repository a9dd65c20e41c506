package nodetest

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/txn"
)

func TestHistoriesAcrossHomes(t *testing.T) {
	t.Parallel()
	testHistories(t, true)
}

// As TestFaultAtEveryStepHistories, while keys and trees keep changing journals.
func TestFaultAtEveryStepAcrossHomes(t *testing.T) {
	t.Parallel()
	steps := slices.Concat([]txn.Step{txn.StepPull, txn.StepHandOff}, takeoverSteps, servingSteps)
	for step := range midSteps {
		steps = append(steps, step)
	}
	for i, step := range steps {
		for _, fault := range []string{"crash", "pause"} {
			if fault == "pause" && i >= 2 && rounds(t, 1) == 1 {
				continue // left to soak
			}
			for round := range rounds(t, 1) {
				t.Run(fmt.Sprintf("%s at %s%d", fault, step, round), func(t *testing.T) {
					t.Parallel()
					var load *txnLoad
					txnScenario(t, Options{retain: brief}, func(_ *testing.T, c *txnCluster) {
						tags := c.tags(2)
						load = c.startLoad(tags...)
						defer load.stop()
						faultAt(c, load, c.home(tags[0]), step, fault == "crash")
					})
					load.check(t)
				})
			}
		}
	}
}

// takeHome uses a key at its home until that has it.
func (c *txnCluster) takeHome(key string) {
	c.t.Helper()
	c.Await(key+" to return home", func() error {
		c.Pass(100 * time.Millisecond)
		c.accept(c.Live()[0], "EVAL", "return {redis.call('LINDEX', KEYS[1], 0), redis.call('INCR', KEYS[2])}", "2", key, key+"uses")
		if j, claimed := c.holder(key); claimed && j != c.home(key) {
			return fmt.Errorf("journal %d has it", j)
		}
		return nil
	})
}

func TestWaitersKeepTheirOrderAcrossHandoffs(t *testing.T) {
	t.Parallel()
	for name, handoffs := range map[string]int{"with the push": 0, "before the push": 1, "there and back": 2} {
		txnRounds(t, name, Options{Nodes: five, Partitions: 64}, func(t *testing.T, c *txnCluster) {
			dice, tag := rand.New(rand.NewPCG(c.Seed(), 7)), c.tags(1)[0]
			queue := tag + "queue"
			var got []func() string
			push := []string{"RPUSH", queue}
			for i := range 10 {
				push = append(push, fmt.Sprint("job", i))
				got = append(got, c.block(five[dice.IntN(5)], "BLPOP", tag+"idle", queue, "0"))
			}
			for i, from := range five { // the moved waiters arrive in another order
				for _, to := range five {
					c.Network().Transit(from, to, Transit{Delay: time.Duration(i) * 3 * time.Millisecond})
				}
			}
			conn := c.dial("n1")
			defer conn.close()
			if handoffs > 0 {
				conn.multi([]string{"LLEN", tag + "idle"}, []string{"INCR", "untagged"})
				c.expectHolder(queue, 0)
			}
			if handoffs > 1 {
				c.takeHome(queue)
			}
			if handoffs == 0 {
				conn.multi(push, []string{"INCR", "untagged"})
			} else {
				c.expect("10", "n1", push...)
			}
			for i := range got {
				if reply := got[i](); reply != array(queue, push[2+i]) {
					t.Errorf("waiter %d got %s", i, reply)
				}
			}
		})
	}
}

func TestWaiterOnSeveralHomesGetsEachPush(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{retain: brief}, func(t *testing.T, c *txnCluster) {
		tags := c.tags(2)
		for _, key := range tags {
			local, across := c.block("n1", "BLPOP", key, "0"), c.block("n2", "BLPOP", tags[0], tags[1], "0")
			c.Pass(3 * time.Second)
			c.expect("1", "n3", "RPUSH", key, "first")
			c.Pass(300 * time.Millisecond)
			c.expect("1", "n3", "RPUSH", key, "second")
			if got, want := local()+across(), array(key, "first")+array(key, "second"); got != want {
				t.Errorf("the waiters got %s, want %s", got, want)
			}
		}
		c.awaitNoClaims()
	})
}

func TestMovedWaiterStillTimesOut(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		queue, began := c.tags(1)[0], time.Now()
		waiter := c.block("n1", "BLPOP", queue, "2")
		c.Pass(time.Second)
		c.expect("0", "n2", "SMOVE", queue, "untagged", "member")
		c.expectHolder(queue, 0)
		if got := waiter(); got != "nil" || time.Since(began).Round(time.Second) != 2*time.Second {
			t.Errorf("got %s after %v of simulated time", got, time.Since(began))
		}
		c.awaitNoClaims()
	})
}

// A list changes at two journals in turn. Each has cached its pages, and may have the lower sequence numbers.
func TestTreeKeepsItsContentsAcrossHandoffs(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]func(*txnCluster, claim.Journal){
		"no fault": func(*txnCluster, claim.Journal) {},
		"takeovers": func(c *txnCluster, j claim.Journal) {
			victim := c.executorOf(j)
			c.Kill(victim)
			c.Restart(victim)
			c.AwaitSettled()
		},
	} {
		txnRounds(t, name, Options{retain: brief}, func(t *testing.T, c *txnCluster) {
			const step = 30
			list := c.tags(1)[0]
			c.someExecutor()
			c.Pass(time.Second)
			c.expect("30", "n1", pushes(list, 0, step)...)
			for round := 1; round < 7; round++ {
				conn, j := c.dial("n2"), c.home(list)
				commands := [][]string{pushes(list, round*step, (round+1)*step), {"LTRIM", list, "20", "-1"}, {"INCR", list + "count"}}
				if round%2 == 1 {
					commands[2][1], j = "untagged", 0
				} else {
					c.takeHome(list)
				}
				if got := conn.multi(commands...); failed(got) {
					t.Fatal(got)
				}
				conn.close()
				fault(c, j)
				c.expect(numbers(round*20, (round+1)*step), "n3", "LRANGE", list, "0", "-1")
			}
			c.Pass(2 * time.Second)
			faults["kill all"](c.Cluster, rand.New(rand.NewPCG(c.Seed(), 7)))
			c.AwaitSettled()
			c.expect(numbers(120, 7*step), "n3", "LRANGE", list, "0", "-1")
			c.expect("1", "n1", "DEL", list)
			c.awaitNoPages()
		})
	}
}

// The sweeper of a tree's journal must neither free it after a rename nor overlook its deletion at another journal.
func TestSweeperFollowsATreeAcrossHomes(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(_ *testing.T, c *txnCluster) {
		tags := c.tags(2)
		c.expect("40", "n1", pushes(tags[0], 0, 40)...)
		c.expect("40", "n1", pushes(tags[0]+"doomed", 0, 40)...)
		c.expect("OK", "n2", "RENAME", tags[0], tags[1])
		c.expect("OK", "n2", "SET", tags[0], "a string")
		c.expect("OK", "n2", "RENAME", tags[0], "untagged")
		c.expect("1", "n2", "COPY", "untagged", tags[0]+"doomed", "REPLACE")
		for range 20 { // keeps the deleted tree's key at journal 0
			c.expect("0", "n3", "MSETNX", tags[0]+"doomed", "v", "untagged", "v")
			c.accept("n3", "COPY", "untagged", tags[0]+"doomed", "REPLACE")
			c.Pass(250 * time.Millisecond)
		}
		c.expect(numbers(0, 40), "n3", "LRANGE", tags[1], "0", "-1")
		c.expect("1", "n1", "DEL", tags[1])
		c.awaitNoPages()
	})
}

// The run has read the list's key. Then another journal takes the list, changes it and stores its pages.
func TestLongReadOfATreeThatLeavesItsJournal(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		list := c.tags(1)[0]
		c.expect("40", "n1", pushes(list, 0, 40)...)
		c.Pass(2 * time.Second)
		c.Stop(c.executorOf(c.home(list))) // its successor caches only the first page
		through := c.Live()[0]
		c.expect("0", through, "LINDEX", list, "0")
		answer := c.start(func() string {
			answer, err := c.process(through).layer.Do(t.Context(), txn.Request{Program: "gated", Args: [][]byte{[]byte(list)}, Group: txn.GroupOf(0, []byte(list))})
			return fmt.Sprint(strings.Fields(string(answer)), err)
		})
		c.atGate(func() {
			conn := c.dial(through)
			defer conn.close()
			conn.multi([]string{"LSET", list, "0", pad("first")}, []string{"LSET", list, "-1", pad("last")}, []string{"INCR", "untagged"})
			c.Pass(2 * time.Second)
		})
		for got := ""; got == ""; {
			select {
			case <-c.gate:
				c.gate <- ""
			case got = <-answer:
				if got != array("first", strings.Trim(numbers(1, 39), "[]"), "last")+" <nil>" && got != numbers(0, 40)+" <nil>" {
					t.Errorf("the run read %s", got)
				}
			}
		}
	})
}

// A deposed executor of journal 0 has restored a tree that it had handed off, and that its receiver has freed.
// It has also restored a page that the header does not cover.
func TestScanFreesARestoredTreeOfAnotherJournal(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		list := c.tags(1)[0]
		executor, others := c.someExecutor()
		c.expect("40", "n1", pushes(list, 0, 40)...)
		c.Pass(2 * time.Second)
		substrate := c.process(others[0]).Substrate
		page, err := substrate.List(t.Context(), node.ListRequest{DB: int(namespace.Internal), Prefix: []byte("txn/tree/"), Values: true, Limit: 10})
		must(t, err)
		if len(page.Entries) != 1 {
			t.Fatalf("%d headers are stored", len(page.Entries))
		}
		c.expect("1", "n1", "DEL", list)
		c.awaitNoPages()
		header := page.Entries[0].Entry
		late := kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: namespace.Internal.Key(header.Key), Value: header.Value, ContentType: header.ContentType}}
		must(t, substrate.DoAll(t.Context(), []kv.Op{late})[0].Err)
		late.Key = namespace.Internal.Key(slices.Concat([]byte("txn/page/"), header.Key[len("txn/tree/"):], []byte{0, 0, 1, 0}))
		must(t, substrate.DoAll(t.Context(), []kv.Op{late})[0].Err)
		c.Kill(executor)
		c.awaitNoPages()
	})
}

// The tree's own pages need no handoff, but a stray one in the same batch does.
func TestStrayPageOfALiveTreeOfAnotherJournalIsFreed(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		list, p := c.tags(1)[0], c.process("n1")
		c.expect("40", "n1", pushes(list, 0, 40)...)
		c.Pass(2 * time.Second)
		pages, err := c.stored(int(namespace.Internal), func(e *kv.Entry) bool { return strings.HasPrefix(string(e.Key), "txn/page/") })
		must(t, err)
		own, stray := pages[0], pages[0][:len(pages[0])-1]+"\xff"
		late := kv.Entry{Key: namespace.Internal.Key([]byte(stray)), Value: make([]byte, 9), ContentType: claim.Internal}
		must(t, p.Substrate.DoAll(t.Context(), []kv.Op{{Verb: kv.Put, Entry: late}})[0].Err)
		_, err = p.layer.Do(t.Context(), txn.Request{Program: "stray pages", Args: [][]byte{late.Key, namespace.Internal.Key([]byte(own))}})
		must(t, err)
		c.awaitNone("stray pages", int(namespace.Internal), func(e *kv.Entry) bool { return string(e.Key) == stray })
		c.expect(numbers(0, 40), "n2", "LRANGE", list, "0", "-1")
	})
}

// The pause between two scans for leftovers depends on their cost, which must not include an outage.
func TestScanForLeftoversIsRepeatedSoonAfterAnOutage(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{Nodes: five}, func(t *testing.T, c *txnCluster) {
		executor, _ := c.someExecutor()
		c.Pass(time.Second)
		head := c.process(executor).Substrate.Replicas(namespace.Internal.Key([]byte(claim.HeadName)))
		away := slices.DeleteFunc(slices.Clone(five), func(name string) bool { return slices.Contains(head, name) })
		for _, name := range away {
			c.Kill(name)
		}
		_, err := c.process(executor).layer.Do(t.Context(), txn.Request{Program: "scan"})
		must(t, err)
		c.Pass(30 * time.Second)
		for _, name := range away {
			c.Restart(name)
		}
		c.AwaitSettled()
		c.Pass(10 * time.Second)
		late := kv.Entry{Key: namespace.Internal.Key([]byte("txn/page/12345678\x00\x00\x00\x01")), Value: make([]byte, 9), ContentType: claim.Internal}
		must(t, c.process(executor).Substrate.DoAll(t.Context(), []kv.Op{{Verb: kv.Put, Entry: late}})[0].Err)
		c.awaitNoPages()
	})
}

// The last write of a crashed executor has reached only its own store. It appears when its node returns, and
// the journal then moves back to that node.
func TestScanForLeftoversContinuesAfterAHandover(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		preferred, others := c.someExecutor()
		c.Kill(preferred)
		c.accept(others[0], "MSETNX", "first", "1", "second", "2")
		c.Pass(70 * time.Second) // the next scan is a minute away
		c.Restart(preferred)
		c.AwaitSettled()
		late := kv.Entry{Key: namespace.Internal.Key([]byte("txn/page/12345678\x00\x00\x00\x01")), Value: make([]byte, 9), ContentType: claim.Internal}
		must(t, c.process(preferred).Substrate.DoAll(t.Context(), []kv.Op{{Verb: kv.Put, Entry: late}})[0].Err)
		c.awaitNoPages()
	})
}

// A deletion that reached one replica hides a segment from a scan, and a later round can discard that deletion.
// The executor then resigns without knowing of any leftover.
func TestStraySegmentIsRemovedAfterACleanHandover(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		executor, others := c.someExecutor()
		c.Pass(time.Minute)
		const firstSegmentOfFirstEpoch = "txn/log/\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x01"
		stray := kv.Entry{Key: namespace.Internal.Key([]byte(firstSegmentOfFirstEpoch)), Value: make([]byte, 9), ContentType: claim.Internal}
		must(t, c.process(executor).Substrate.DoAll(t.Context(), []kv.Op{{Verb: kv.Put, Entry: stray}})[0].Err)
		c.Stop(executor)
		c.accept(others[0], "MSETNX", "first", "1", "second", "2")
		c.awaitNoPages()
	})
}
