package nodetest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/internal/store/skew"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/txn"
)

// On a slow link, one copy of a large value takes 1.6 s.
const largeValue, slowRate = 1 << 20, largeValue * 10 / 16

var slowLinkFunctions = map[string]kv.Func{
	"append": func(old *kv.Entry, args [][]byte, _ int64) (*kv.Entry, []byte, error) {
		return &kv.Entry{Value: append(bytes.Clone(old.Value), args[0]...)}, nil, nil
	},
}

// slowScenario runs a cluster with the product's timeout.
func slowScenario(t *testing.T, nodes []string, run func(t *testing.T, c *Cluster)) {
	t.Helper()
	Bubble(t, func(t *testing.T) {
		c := New(t, Options{Nodes: nodes, Partitions: 16, Timeout: skew.Timeout, RepairEvery: time.Hour, Functions: slowLinkFunctions})
		run(t, c)
	})
}

func limitUplinks(c *Cluster, rate int) {
	for _, name := range c.Live() {
		c.Network().LimitUplink(name, rate)
	}
}

func large(letter string) string { return strings.Repeat(letter, largeValue) }

// expectCopies runs work, and fails the test if more than a number of large values cross the network.
func expectCopies(c *Cluster, want float64, work func()) {
	c.t.Helper()
	before, began := c.Network().Sent(), time.Now()
	work()
	c.Pass(12 * time.Second) // for slow replicas and hints
	after, took := c.Network().Sent(), time.Since(began)
	// An idle cluster's traffic grows with the time that the work takes, and is no copy.
	const idleTime = 10 * time.Second
	c.Pass(idleTime)
	idle := float64(c.Network().Sent() - after)
	if idle > largeValue/4 {
		c.t.Errorf("%.0f bytes crossed the network long after the work", idle)
	}
	if got := (float64(after-before) - idle*took.Seconds()/idleTime.Seconds()) / largeValue; got > want+0.3 {
		c.t.Errorf("%.1f copies of the value crossed the network, want %.1f", got, want)
	}
}

func mustDo(c *Cluster, through string, ops ...kv.Op) (last kv.Entry) {
	c.t.Helper()
	for _, reply := range c.DoAll(c.t.Context(), through, ops) {
		if reply.Err != nil {
			c.t.Errorf("%s through %s: %v", ops[0].Verb, through, reply.Err)
			break
		}
		last = reply.Entry
	}
	return last
}

func expectStored(c *Cluster, key, want string, nodes ...string) {
	c.t.Helper()
	for _, name := range nodes {
		if e, err := c.Store(name).Get(c.t.Context(), []byte(key), nil); string(e.Value) != want {
			c.t.Errorf("%s holds %d bytes that start with %.1q (%v), want %d that start with %.1q", name, len(e.Value), e.Value, err, len(want), want)
		}
	}
}

func TestLargeWriteCrossesASlowLinkOncePerReplica(t *testing.T) {
	t.Parallel()
	swap := func(key string, old kv.Version) kv.Op {
		op := setTo(key, large("b"))
		op.If = &kv.Condition{Matches: true, Match: []kv.Version{old}}
		return op
	}
	set := func(key string, _ kv.Version) kv.Op { return setTo(key, large("b")) }
	extend := func(key string, _ kv.Version) kv.Op {
		return kv.Op{Verb: kv.Update, Entry: kv.Entry{Key: []byte(key)}, Change: &kv.Change{Func: "append", Args: [][]byte{[]byte("b")}}}
	}
	for name, test := range map[string]struct {
		through string
		rate    int
		write   func(key string, old kv.Version) kv.Op
		want    string
		copies  float64
	}{
		"at the owner":     {"n2", slowRate, set, large("b"), 2},
		"forwarded":        {"n1", slowRate, set, large("b"), 3},
		"nearly too slow":  {"n1", slowRate * 10 / 19, set, large("b"), 3},
		"compare and swap": {"n1", slowRate, swap, large("b"), 3},
		"small update":     {"n1", slowRate, extend, large("a") + "b", 2},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			slowScenario(t, three, func(t *testing.T, c *Cluster) {
				key := ownedBy(c, "n2", 1)[0]
				old := mustDo(c, "n2", setTo(key, large("a")))
				c.Pass(time.Second)
				limitUplinks(c, test.rate)
				expectCopies(c, test.copies, func() { mustDo(c, test.through, test.write(key, old.Version)) })
				expectStored(c, key, test.want, three...)
			})
		})
	}
}

func TestBatchOfSmallWritesCrossesASlowLinkOncePerReplica(t *testing.T) {
	t.Parallel()
	slowScenario(t, three, func(t *testing.T, c *Cluster) {
		const count = 512
		var ops []kv.Op
		for _, key := range ownedBy(c, "n2", count) {
			ops = append(ops, setTo(key, large("a")[:largeValue/count]))
		}
		limitUplinks(c, slowRate)
		expectCopies(c, 3, func() { mustDo(c, "n1", ops...) })
	})
}

func TestLargeWriteThatWaitsForItsKeyIsNotResent(t *testing.T) {
	t.Parallel()
	slowScenario(t, three, func(t *testing.T, c *Cluster) {
		key := ownedBy(c, "n2", 1)[0]
		limitUplinks(c, slowRate)
		expectCopies(c, 6, func() {
			var writers sync.WaitGroup
			writers.Go(func() { mustDo(c, "n1", setTo(key, large("a"))) })
			writers.Go(func() { mustDo(c, "n3", setTo(key, large("b"))) })
			writers.Wait()
		})
	})
}

// during calls probe every 50 ms until work has returned.
func during(work, probe func()) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		work()
	}()
	for {
		select {
		case <-done:
			return
		case <-time.After(50 * time.Millisecond):
			probe()
		}
	}
}

// expectPrompt fails the test if an operation waits for a large value, by the simulated clock.
func expectPrompt(c *Cluster, through string, op kv.Op) {
	c.t.Helper()
	began := time.Now()
	mustDo(c, through, op)
	if took := time.Since(began); took > time.Second {
		c.t.Errorf("a small %s through %s took %v", op.Verb, through, took)
	}
}

func TestSmallWritesOvertakeALargeOne(t *testing.T) {
	t.Parallel()
	slowScenario(t, three, func(t *testing.T, c *Cluster) {
		keys := ownedBy(c, "n2", 2)
		limitUplinks(c, slowRate)
		during(func() { mustDo(c, "n1", setTo(keys[0], large("a"))) }, func() { expectPrompt(c, "n1", setTo(keys[1], "small")) })
	})
}

// outsider returns a node that is no replica of the keys.
func outsider(c *Cluster, keys ...string) string {
	r := c.Node("n1").Ring()
	for at, m := range r.Members() {
		holds := false
		for _, key := range keys {
			holds = holds || r.Holds(r.Partition([]byte(key)), at)
		}
		if !holds {
			return m.Name
		}
	}
	return ""
}

func TestSmallReadsOvertakeALargeOne(t *testing.T) {
	t.Parallel()
	slowScenario(t, five, func(t *testing.T, c *Cluster) {
		keys := ownedBy(c, "n2", 20)
		big, small := keys[0], keys[1]
		for _, key := range keys[1:] {
			if outsider(c, big, key) != "" {
				small = key
			}
		}
		through := outsider(c, big, small)
		mustDo(c, "n2", setTo(big, large("a")), setTo(small, "small"))
		c.Pass(time.Second)
		limitUplinks(c, slowRate/3)
		expectCopies(c, 1, func() {
			during(func() {
				if got := mustDo(c, through, readOf(big)); string(got.Value) != large("a") {
					t.Errorf("read %d bytes", len(got.Value))
				}
			}, func() { expectPrompt(c, through, readOf(small)) })
		})
	})
}

func TestReadsDoNotRepeatALargeWriteInProgress(t *testing.T) {
	t.Parallel()
	slowScenario(t, three, func(t *testing.T, c *Cluster) {
		key := ownedBy(c, "n2", 1)[0]
		mustDo(c, "n2", setTo(key, "small"))
		limitUplinks(c, slowRate)
		expectCopies(c, 2, func() {
			during(func() { mustDo(c, "n2", setTo(key, large("a"))) }, func() {
				for _, name := range three {
					expectPrompt(c, name, readOf(key))
				}
			})
		})
	})
}

// missLargeWrite stores a large value on n1 and n2 only.
func missLargeWrite(c *Cluster, key string) {
	e := kv.Entry{Key: []byte(key), Value: []byte(large("a")), Version: kv.Version{Time: kv.Reading(time.Now().UnixMilli()), Node: 1}}
	for _, name := range []string{"n1", "n2"} {
		if err := c.Store(name).Apply(c.t.Context(), []kv.Entry{e}, make([]kv.Applied, 1)); err != nil {
			c.t.Fatal(err)
		}
	}
}

func TestReadAtAStaleReplicaFetchesALargeValueOnce(t *testing.T) {
	t.Parallel()
	slowScenario(t, three, func(t *testing.T, c *Cluster) {
		missLargeWrite(c, "k")
		limitUplinks(c, slowRate/3)
		expectCopies(c, 1, func() {
			if got := mustDo(c, "n3", readOf("k")); string(got.Value) != large("a") {
				t.Errorf("read %d bytes", len(got.Value))
			}
		})
		expectStored(c, "k", large("a"), "n3")
	})
}

func TestUpdateAtAStaleCoordinatorUsesTheNewestLargeValue(t *testing.T) {
	t.Parallel()
	slowScenario(t, three, func(t *testing.T, c *Cluster) {
		key := ownedBy(c, "n3", 1)[0]
		mustDo(c, "n3", setTo(key, large("0")))
		c.Pass(time.Second)
		missLargeWrite(c, key)
		mustDo(c, "n3", kv.Op{Verb: kv.Update, Entry: kv.Entry{Key: []byte(key)}, Change: &kv.Change{Func: "append", Args: [][]byte{[]byte("b")}}})
		c.Pass(time.Second)
		expectStored(c, key, large("a")+"b", three...)
	})
}

// One copy takes longer than an operation may.
const crawlRate = largeValue / 12

func TestHintOfALargeValueIsDeliveredOnAVerySlowLink(t *testing.T) {
	t.Parallel()
	slowScenario(t, three, func(t *testing.T, c *Cluster) {
		key := ownedBy(c, "n2", 1)[0]
		c.Network().RefuseDials("n2", "n3")
		mustDo(c, "n2", setTo(key, large("a")))
		limitUplinks(c, crawlRate)
		expectCopies(c, 1, func() {
			c.Heal()
			c.Pass(8 * time.Second)
		})
		expectStored(c, key, large("a"), "n3")
	})
}

func TestJoiningNodeReceivesALargeValueOnAVerySlowLink(t *testing.T) {
	t.Parallel()
	slowScenario(t, []string{"n1", "n2"}, func(t *testing.T, c *Cluster) {
		mustDo(c, "n1", setTo("k", large("a")))
		limitUplinks(c, crawlRate)
		expectCopies(c, 1, func() {
			c.Start("n3")
			c.AwaitSettled()
		})
		expectStored(c, "k", large("a"), "n3")
	})
}

func TestBulkLoadOfALargeValueOnASlowLink(t *testing.T) {
	t.Parallel()
	slowScenario(t, three, func(t *testing.T, c *Cluster) {
		key := ownedBy(c, "n2", 1)[0]
		limitUplinks(c, slowRate*10/19)
		expectCopies(c, 3, func() {
			load := c.Node("n1").Load(t.Context(), func(f node.Failure) { t.Error(f.Err) })
			must(t, load.Add(node.Record{Key: []byte(key), Value: []byte(large("a"))}))
			must(t, load.Close())
		})
		expectStored(c, key, large("a"), three...)
	})
}

func TestLargeUpdateAppliesOnceIfItsCoordinatorStops(t *testing.T) {
	t.Parallel()
	// The value reaches the coordinator after 0.8 s, and the other replicas after 2.4 s.
	for _, after := range []time.Duration{400 * time.Millisecond, 850 * time.Millisecond, 1500 * time.Millisecond, 2400 * time.Millisecond} {
		for name, fault := range map[string]func(*Cluster, string){"killed": (*Cluster).Kill, "paused": (*Cluster).Pause} {
			t.Run(fmt.Sprint(name, " after ", after), func(t *testing.T) {
				t.Parallel()
				slowScenario(t, three, func(t *testing.T, c *Cluster) {
					key := ownedBy(c, "n2", 1)[0]
					mustDo(c, "n2", setTo(key, "a"))
					limitUplinks(c, 2*slowRate)
					var writer sync.WaitGroup
					writer.Go(func() {
						mustDo(c, "n1", kv.Op{Verb: kv.Update, Entry: kv.Entry{Key: []byte(key)}, Change: &kv.Change{Func: "append", Args: [][]byte{[]byte(large("b"))}}})
					})
					c.Pass(after)
					fault(c, "n2")
					writer.Wait()
					c.Network().Resume("n2")
					c.Pass(5 * time.Second)
					if got := mustDo(c, "n3", readOf(key)); string(got.Value) != "a"+large("b") {
						t.Errorf("the value has %d bytes, want %d", len(got.Value), 1+largeValue)
					}
				})
			})
		}
	}
}

// The value goes to the executor, and is then forwarded and replicated twice: to the journal and to its key.
func TestLargeValueInATransactionOnASlowLink(t *testing.T) {
	t.Parallel()
	for _, through := range three {
		txnRounds(t, "through "+through+" round ", Options{Timeout: skew.Timeout, RepairEvery: time.Hour}, func(t *testing.T, c *txnCluster) {
			c.someExecutor()
			limitUplinks(c.Cluster, slowRate)
			expectCopies(c.Cluster, 1+3+3, func() {
				conn := c.dial(through)
				defer conn.close()
				if got := conn.multi([]string{"SET", "a", large("a")}, []string{"SET", "b", "small"}); got != "[OK OK]" {
					t.Errorf("got %s", got)
				}
			})
			expectStored(c.Cluster, "a", large("a"), three...)
		})
	}
}

// Such a list needs pages, so the key's coordinator would only pass the elements on to the executor.
func TestLargePushGoesStraightToTheExecutor(t *testing.T) {
	t.Parallel()
	txnScenario(t, Options{Timeout: skew.Timeout, RepairEvery: time.Hour}, func(t *testing.T, c *txnCluster) {
		const count = largeValue / elementBytes
		executor, _ := c.someExecutor()
		key := ownedBy(c.Cluster, c.others(executor)[0], 1)[0]
		before, atJournal := c.Network().Sent(), 0
		c.trap.arm(txn.StepSpill, 0, func(string) { atJournal = c.Network().Sent() })
		c.expect(fmt.Sprint(count), executor, pushes(key, 0, count)...)
		if sent := atJournal - before; sent < 0 || sent > largeValue/2 {
			t.Errorf("%d bytes were sent before the journal was written", sent)
		}
	})
}

func TestHintSurvivesUntilTheCoordinatorHoldsALargeValue(t *testing.T) {
	t.Parallel()
	slowScenario(t, three, func(t *testing.T, c *Cluster) {
		key := ownedBy(c, "n2", 1)[0]
		limitUplinks(c, slowRate/3)
		c.Network().RefuseDials("n2", "n3")
		var writer sync.WaitGroup
		writer.Go(func() { mustDo(c, "n2", setTo(key, large("a"))) })
		c.Pass(100 * time.Millisecond)
		c.Heal()
		writer.Wait()
		c.Pass(10 * time.Second)
		expectStored(c, key, large("a"), three...)
	})
}

func TestCoordinatorThatPausesDuringATransferIsAbandonedQuickly(t *testing.T) {
	t.Parallel()
	slowScenario(t, three, func(t *testing.T, c *Cluster) {
		key := ownedBy(c, "n2", 1)[0]
		limitUplinks(c, slowRate)
		var writer sync.WaitGroup
		defer writer.Wait()
		writer.Go(func() { mustDo(c, "n1", setTo(key, large("a"))) })
		c.Pass(time.Second)
		if age := time.Since(c.Node("n2").LastTransfer("n1")); age > 200*time.Millisecond {
			t.Errorf("the receiver saw the last progress %v ago", age)
		}
		if age := time.Since(c.Node("n1").LastTransfer("n2")); age > 200*time.Millisecond {
			t.Errorf("the sender saw the last progress %v ago", age)
		}
		c.Pause("n2")
		defer c.Resume("n2")
		c.Pass(900 * time.Millisecond)
		if _, err := c.Store("n3").Get(t.Context(), []byte(key), nil); err != nil {
			t.Errorf("no barrier has been stored: %v", err)
		}
	})
}

func TestLargeMessageIsPublishedOnASlowLink(t *testing.T) {
	t.Parallel()
	Bubble(t, func(t *testing.T) {
		subscribe := func(cfg *node.Config) func(context.Context, *node.Node) func() {
			cfg.Deliver = func(*kv.Op) int { return 1 }
			return func(context.Context, *node.Node) func() { return func() {} }
		}
		c := New(t, Options{Nodes: three, Partitions: 16}.With(subscribe))
		limitUplinks(c, slowRate)
		if got := c.Node("n1").Publish(t.Context(), []kv.Op{opkind.NewPublish([]byte("c"), []byte(large("a")), false)}); got[0] != len(three) {
			t.Errorf("%d subscribers got the message", got[0])
		}
	})
}

func TestLargeWriteThatTimesOutIsCompletedWithoutResending(t *testing.T) {
	t.Parallel()
	slowScenario(t, three, func(t *testing.T, c *Cluster) {
		key := ownedBy(c, "n2", 1)[0]
		limitUplinks(c, 2*crawlRate)
		expectCopies(c, 2, func() {
			if err := c.Put("n2", key, large("a"), ""); !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("got %v, want a timeout", err)
			}
		})
		expectStored(c, key, large("a"), three...)
	})
}

func TestReadWaitsForALargeValueThatIsArrivingAtItsNode(t *testing.T) {
	t.Parallel()
	slowScenario(t, three, func(t *testing.T, c *Cluster) {
		key := ownedBy(c, "n2", 1)[0]
		limitUplinks(c, slowRate)
		expectCopies(c, 2, func() {
			c.Network().Cut("n2", "n3", Stall) // n1 gets a head start
			time.AfterFunc(400*time.Millisecond, c.Heal)
			mustDo(c, "n2", setTo(key, large("a")))
			if got := mustDo(c, "n3", readOf(key)); string(got.Value) != large("a") {
				t.Errorf("read %d bytes", len(got.Value))
			}
		})
	})
}
