package nodetest

import (
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/store/skew"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/peer"
)

// slowNodeScenario runs a cluster whose nodes know their usual round trips.
func slowNodeScenario(t *testing.T, opts Options, run func(t *testing.T, c *txnCluster)) {
	t.Helper()
	needSlowStores(t)
	opts.Timeout = skew.Timeout
	if opts.Transit == nil {
		opts.Transit = &Transit{Delay: 200 * time.Microsecond, Jitter: 100 * time.Microsecond}
	}
	txnScenario(t, opts, func(t *testing.T, c *txnCluster) {
		c.Pass(3 * time.Second)
		run(t, c)
	})
}

func (c *Cluster) lightLoad() *Load {
	return c.Load(LoadOptions{Writers: 2, Readers: 1, Every: 100 * time.Millisecond})
}

// expectSlowFor fails the test unless exactly the named nodes are slow, now and for a while.
func (c *Cluster) expectSlowFor(d time.Duration, want ...string) {
	c.t.Helper()
	for began := time.Now(); time.Since(began) <= d; c.Pass(250 * time.Millisecond) {
		if got := c.slowNodes(); !slices.Equal(got, want) {
			c.t.Fatalf("after %v the slow nodes are %v, want %v", time.Since(began), got, want)
		}
	}
}

// coordinatorOf writes a key, and returns the node that has chosen its version.
func (c *Cluster) coordinatorOf(key, through string) string {
	c.t.Helper()
	r := c.Node(through).Ring()
	return r.Members()[r.IndexOf(mustDo(c, through, setTo(key, "1")).Version.Node)].Name
}

// expectCommandsWithin runs commands of each kind on some keys, and limits their simulated latency.
func (c *txnCluster) expectCommandsWithin(limit time.Duration, through string, keys []string) {
	c.t.Helper()
	for _, key := range keys {
		for _, command := range [][]string{
			{"SET", key, "1"},
			{"GET", key},
			{"INCR", key},
			{"SET", key, "1", "NX"},
			{"MGET", key, "missing"},
			{"DEL", key},
			{"COPY", "first", "second", "REPLACE"},
			{"SCAN", "0"},
			{"DBSIZE"},
		} {
			began := time.Now()
			reply := c.do(through, command...)
			if took := time.Since(began); failed(reply) || took > limit {
				c.t.Errorf("%s through %s took %v, and returned %.100s", command, through, took, reply)
			}
		}
	}
}

func TestSlowNodeLosesItsWorkUntilItRecovers(t *testing.T) {
	t.Parallel()
	for _, fault := range slowFaults {
		t.Run(fault.name, func(t *testing.T) {
			t.Parallel()
			slowNodeScenario(t, Options{}, func(t *testing.T, c *txnCluster) {
				victim, others := c.someExecutor()
				keys := ownedBy(c.Cluster, victim, 4)
				end := fault.inject(c.Cluster, victim)
				load := c.lightLoad()
				c.Pass(slowWithin)
				stopLoad(t, load)
				c.expectSlowFor(0, victim)

				c.expect("0", victim, "MSETNX", "first", "1", "second", "2")
				if c.executor() == victim {
					t.Error("the slow node is the executor")
				}
				for _, name := range others {
					c.expectCommandsWithin(25*time.Millisecond, name, keys)
				}
				c.expectCommandsWithin(skew.Timeout, victim, keys[:1])
				for _, name := range three {
					if c.coordinatorOf(keys[0], name) == victim {
						t.Errorf("the slow node coordinates a write through %s", name)
					}
				}
				c.expectSlowFor(5*time.Second, victim)
				if got := c.takeovers(); got != 2 {
					t.Errorf("%d executors have started, want one before the fault and one after it", got)
				}

				end()
				c.Pass(25 * time.Second)
				c.expectSlowFor(0)
				expectStored(c.Cluster, keys[0], "1", victim)
				for _, name := range three {
					if got := c.coordinatorOf(keys[0], name); got != victim {
						t.Errorf("after the recovery, %s coordinates a write through %s, want %s", got, name, victim)
					}
				}
				c.Pass(10 * time.Second)
				c.expect("0", others[0], "MSETNX", "first", "1", "second", "2")
				if got := c.executor(); got != victim {
					t.Errorf("after the recovery, the executor is %s, want %s", got, victim)
				}
			})
		})
	}
}

// Of six nodes, n2 and n3 do not compare themselves with n1, so they do not probe it while it is healthy.
func TestAllNodesLearnOfTheRecoveryOfASlowNode(t *testing.T) {
	t.Parallel()
	slowNodeScenario(t, Options{Nodes: append(slices.Clone(five), "n6"), RepairEvery: time.Hour}, func(t *testing.T, c *txnCluster) {
		key := ownedBy(c.Cluster, "n1", 1)[0]
		end := addedLatency.inject(c.Cluster, "n1")
		c.Pass(slowWithin)
		for _, name := range c.Live() {
			mustDo(c.Cluster, name, setTo(key, "its reply may be the first to carry the verdict"))
			if c.coordinatorOf(key, name) == "n1" {
				t.Errorf("the slow node coordinates a write through %s", name)
			}
		}
		end()
		c.Pass(25 * time.Second)
		for _, name := range c.Live() {
			if got := c.coordinatorOf(key, name); got != "n1" {
				t.Errorf("after the recovery, %s coordinates a write through %s", got, name)
			}
		}
	})
}

// A node that has not heard the verdict still forwards to the owner, whose copy lacks what others have just coordinated.
func TestSlowNodeDoesNotTrustItsOwnCopy(t *testing.T) {
	t.Parallel()
	slowNodeScenario(t, Options{}, func(t *testing.T, c *txnCluster) {
		key := ownedBy(c.Cluster, "n1", 1)[0]
		defer addedLatency.inject(c.Cluster, "n1")()
		c.Pass(slowWithin)
		mustDo(c.Cluster, "n2", setTo(key, "1"))
		version := c.Node("n1").Ring().Version()
		call := peer.Call{
			Lane: peer.Writes, From: "n3", Ring: version, Read: version,
			Ops: []kv.Op{{Verb: kv.Delete, Entry: kv.Entry{Key: []byte(key)}}}, Results: make([]kv.Result, 1),
		}
		c.Node("n1").Serve(t.Context(), &call)
		if got := call.Results[0]; got.Err != nil || !got.Existed {
			t.Errorf("the delete returned %+v, want that the key existed", got)
		}
	})
}

func TestSlowNodeServesIfQuorumsNeedIt(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		opts  Options
		down  int
		moves int64 // It counts the moves of the executor.
	}{
		"another node is down": {down: 1, moves: 1},
		"two nodes":            {opts: Options{Nodes: three[:2], Replicas: 2}, moves: 1},
		"one replica":          {opts: Options{Replicas: 1}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			slowNodeScenario(t, test.opts, func(t *testing.T, c *txnCluster) {
				victim, others := c.someExecutor()
				keys := ownedBy(c.Cluster, victim, 2)
				defer c.delayStore(victim, 80*time.Millisecond)()
				for _, name := range others[:test.down] {
					c.Kill(name)
				}
				c.Pass(slowWithin)
				for _, name := range c.Live() {
					c.expectCommandsWithin(2*time.Second, name, keys)
				}
				c.expectSlowFor(3*time.Second, victim)
				if got := c.takeovers() - 1; got != test.moves {
					t.Errorf("the executor has moved %d times, want %d", got, test.moves)
				}
			})
		})
	}
}

func TestNoNodeIsSlowUnderEvenOverload(t *testing.T) {
	t.Parallel()
	slowNodeScenario(t, Options{}, func(t *testing.T, c *txnCluster) {
		defer stopLoad(t, c.lightLoad())
		c.Network().TransitAll(Transit{Delay: 10 * time.Millisecond, Jitter: 80 * time.Millisecond, Loss: 0.02})
		var ends []func()
		for i, name := range three {
			ends = append(ends, c.delayStore(name, time.Duration(1+i)*100*time.Millisecond))
		}
		c.expectSlowFor(30 * time.Second)
		c.Network().TransitAll(*c.opts.Transit)
		for _, end := range ends {
			end()
		}
		c.expectSlowFor(12 * time.Second)
	})
}

// n2 and n3 have never seen their link fast, so only n1 finds all its links delayed.
func TestDelayOnAllLinksMakesNoNodeSlow(t *testing.T) {
	t.Parallel()
	slowNodeScenario(t, Options{Nodes: three[:2]}, func(_ *testing.T, c *txnCluster) {
		delayed := Transit{Delay: 50 * time.Millisecond}
		c.Network().Transit("n2", "n3", delayed)
		c.Network().Transit("n3", "n2", delayed)
		c.Join("n3")
		c.Pass(3 * time.Second)
		c.setLinks("n1", delayed)
		c.expectSlowFor(15 * time.Second)
	})
}

func TestDistantNodeIsNotSlow(t *testing.T) {
	t.Parallel()
	slowNodeScenario(t, Options{Nodes: three[:2]}, func(t *testing.T, c *txnCluster) {
		c.setLinks("n3", Transit{Delay: 75 * time.Millisecond, Jitter: 30 * time.Millisecond})
		c.Join("n3")
		defer stopLoad(t, c.lightLoad())
		c.expectSlowFor(30 * time.Second)
	})
}

func TestNodeThatSendsLargeValuesIsNotSlow(t *testing.T) {
	t.Parallel()
	for name, transfer := range map[string]func(c *txnCluster, keys []string){
		"writes": func(c *txnCluster, keys []string) {
			for _, key := range keys {
				mustDo(c.Cluster, "n1", setTo(key, large("b")))
			}
		},
		"replies": func(c *txnCluster, keys []string) {
			for _, key := range keys {
				mustDo(c.Cluster, outsider(c.Cluster, key), readOf(key))
			}
		},
		"rebalance": func(c *txnCluster, _ []string) {
			must(c.t, c.Node("n2").SetReplicas(c.t.Context(), 3, node.ChangeOptions{}))
			c.Pass(15 * time.Second)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			slowNodeScenario(t, Options{Replicas: 2}, func(_ *testing.T, c *txnCluster) {
				keys := ownedBy(c.Cluster, "n1", 5)
				for _, key := range keys {
					mustDo(c.Cluster, "n1", setTo(key, large("a")))
				}
				c.Pass(3 * time.Second)
				c.Network().LimitUplink("n1", slowRate/3)
				var sending sync.WaitGroup
				defer sending.Wait()
				sending.Go(func() { transfer(c, keys) })
				c.expectSlowFor(30 * time.Second)
			})
		})
	}
}

func TestOnePauseOrHangDoesNotMakeANodeSlow(t *testing.T) {
	t.Parallel()
	slowNodeScenario(t, Options{}, func(_ *testing.T, c *txnCluster) {
		c.Pause("n1")
		c.Hang("n2", false)
		c.expectSlowFor(8 * time.Second)
		c.Resume("n1")
		c.Unhang("n2")
		c.expectSlowFor(12 * time.Second)
	})
}

// No node is slower than the others here, so none can be avoided.
func TestForwardedUpdatesKeepUpWithSlowMetadataSaves(t *testing.T) {
	t.Parallel()
	slowNodeScenario(t, Options{}, func(t *testing.T, c *txnCluster) {
		c.saveTime.Store(int64(400 * time.Millisecond))
		defer c.saveTime.Store(0)
		keys := ownedBy(c.Cluster, "n2", 200)
		took := make([]time.Duration, len(keys))
		var writers sync.WaitGroup
		for i, key := range keys {
			writers.Go(func() {
				began := time.Now()
				if reply := c.do(three[i%3], "INCR", key); reply != "1" {
					t.Errorf("INCR returned %s", reply)
				}
				took[i] = time.Since(began)
			})
			c.Pass(100 * time.Millisecond)
		}
		writers.Wait()
		slices.Sort(took)
		if median := took[len(took)/2]; median > 100*time.Millisecond {
			t.Errorf("the median is %v, so most updates wait for a save", median)
		}
	})
}
