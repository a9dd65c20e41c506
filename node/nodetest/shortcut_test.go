package nodetest

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/engine/txn"
	"github.com/thunderdb/thunderdb/internal/engine/txn/format"
	"github.com/thunderdb/thunderdb/internal/vocab/claim"
	"github.com/thunderdb/thunderdb/internal/vocab/skew"
)

const zoneRoundTrip = 2 * time.Millisecond

// distantRounds runs a scenario once the nodes know that they are zoneRoundTrip apart.
func distantRounds(t *testing.T, name string, opts Options, run func(t *testing.T, c *txnCluster)) {
	t.Helper()
	opts.Transit = &Transit{Delay: zoneRoundTrip / 2}
	opts.Timeout = skew.Timeout
	txnRounds(t, name, opts, func(t *testing.T, c *txnCluster) {
		c.Pass(10 * time.Second)
		run(t, c)
	})
}

// shortPipeline returns 20 commands on new keys, and their replies.
func shortPipeline(prefix string) (commands [][]string, want []string) {
	for i := range 4 {
		key := fmt.Sprint(prefix, i)
		commands = append(commands, []string{"INCR", key}, []string{"GET", key + "s"}, []string{"HSET", key + "h", "f", "v"},
			[]string{"SET", key + "s", "v"}, []string{"GET", key})
		want = append(want, "1", "nil", "1", "OK", "1")
	}
	return commands, want
}

// expectPipeline checks the replies to commands. It returns how long they took, and whether an executor ran them.
func (c *txnCluster) expectPipeline(through string, commands [][]string, want []string) (took time.Duration, atExecutor bool) {
	c.t.Helper()
	requests := func(s txn.Stats) int64 { return s.Requests }
	before := c.total(requests)
	began := time.Now()
	if got := c.pipeline(through, commands...); !slices.Equal(got, want) {
		c.t.Errorf("got %.100q, want %.100q", got, want)
	}
	return time.Since(began), c.total(requests)-before >= int64(len(commands))
}

func (c *txnCluster) runShortPipeline(through, prefix string) (took time.Duration, atExecutor bool) {
	c.t.Helper()
	commands, want := shortPipeline(prefix)
	return c.expectPipeline(through, commands, want)
}

// startShortcuts returns the executor, and other nodes, the first of which has just taken a shortcut on the keys "warm*".
func (c *txnCluster) startShortcuts() (executor string, others []string) {
	c.t.Helper()
	executor, others = c.someExecutor()
	if _, atExecutor := c.runShortPipeline(others[0], "warm"); !atExecutor {
		c.t.Fatal("the pipeline took no shortcut")
	}
	return executor, others
}

func TestShortcutTakesAtMostEightRoundTrips(t *testing.T) {
	t.Parallel()
	distantRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		_, others := c.startShortcuts()
		if took, _ := c.runShortPipeline(others[0], "k"); took > 8*zoneRoundTrip {
			t.Errorf("20 commands took %v", took)
		}
		if info := c.do(others[0], "INFO", "stats"); !strings.Contains(info, "keyspace_hits:8\r\nkeyspace_misses:8\r") {
			t.Errorf("want 8 hits and 8 misses in %s", info)
		}
	})
}

func TestPipelineTakesNoShortcutThatAddsARisk(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		opts    Options
		prepare func(c *txnCluster, executor, through string)
	}{
		"more members than replicas": {opts: Options{Nodes: five}},
		"one replica":                {opts: Options{Replicas: 1}},
		"eviction":                   {opts: Options{MaxMemory: 64 << 20, Eviction: map[string]string{"": "allkeys-lru"}}},
		"older members":              {prepare: func(c *txnCluster, _, _ string) { c.atLevel1.Store(true) }},
		"tracking":                   {prepare: func(c *txnCluster, _, through string) { c.cachingClient(through, "") }},
		"little space": {prepare: func(c *txnCluster, _, through string) {
			c.expect("OK", through, "SET", "ballast", strings.Repeat("v", 900_000))
			c.leaveFree(100_000)
		}},
		"no executor can start": {prepare: func(c *txnCluster, executor, _ string) {
			c.noTakeovers.Store(true)
			c.Kill(executor)
			c.Pass(5 * time.Second)
		}},
		"stalled executor": {prepare: func(c *txnCluster, executor, _ string) {
			c.Pass(2 * time.Second)
			c.stallExecutor(executor, 5*time.Second)
		}},
		"queued behind a stalled request": {prepare: func(c *txnCluster, _, through string) {
			c.runShortPipeline(through, "warm")
			c.stallExecutor(through, 5*time.Second)
		}},
	} {
		distantRounds(t, name, test.opts, func(t *testing.T, c *txnCluster) {
			executor, others := c.someExecutor()
			if test.prepare != nil {
				test.prepare(c, executor, others[0])
			}
			for i, limit := range []time.Duration{400 * time.Millisecond, 100 * time.Millisecond} {
				if took, atExecutor := c.runShortPipeline(others[0], fmt.Sprint(i, "k")); atExecutor || took > limit {
					t.Errorf("pipeline %d took %v; at the executor: %t", i, took, atExecutor)
				}
			}
			c.Pass(6 * time.Second)
			c.expect("1", others[1], "GET", "0k0")
		})
	}
}

func TestKeysOfAPipelineOutlastTheQuorumOfTheJournal(t *testing.T) {
	t.Parallel()
	distantRounds(t, "", Options{Nodes: five}, func(_ *testing.T, c *txnCluster) {
		c.someExecutor()
		victims := c.majorityOf(format.HeadKey(0))
		var commands [][]string
		keys := c.survivingKeys("k", 10, victims)
		for _, key := range keys {
			commands = append(commands, []string{"INCR", key}, []string{"GET", key})
		}
		c.expectPipeline("n1", commands, slices.Repeat([]string{"1"}, len(commands)))
		for _, name := range victims {
			c.Kill(name)
		}
		c.expect("2", c.Live()[0], "INCR", keys[0])
	})
}

func TestShortcutRunsOnceIfItsExecutorFails(t *testing.T) {
	t.Parallel()
	const before txn.Step = "before the request"
	for name, fault := range map[string]func(c *txnCluster, executor string){
		"killed":      (*txnCluster).Kill,
		"frozen":      (*txnCluster).Pause,
		"partitioned": func(c *txnCluster, executor string) { c.Partition([]string{executor}, c.others(executor)) },
	} {
		for _, step := range []txn.Step{before, txn.StepCommit, txn.StepReply} {
			distantRounds(t, fmt.Sprint(name, ", ", step), Options{}, func(t *testing.T, c *txnCluster) {
				executor, others := c.startShortcuts()
				if step == before {
					fault(c, executor)
				} else {
					c.trap.arm(step, 0, func(name string) { fault(c, name) })
				}
				took, _ := c.runShortPipeline(others[0], "k")
				t.Logf("the pipeline took %v", took)
				if took > 3*time.Second {
					t.Error("that is longer than a takeover")
				}
				if step != before {
					c.awaitVictim()
				}
				c.expect("2", others[1], "INCR", "warm0")
				c.Heal()
				c.Network().Resume(executor)
				c.Pass(time.Second)
				c.expect("[2 1 1]", others[1], "MGET", "warm0", "k0", "k3")
			})
		}
	}
}

func TestShortcutLeavesCommandsToTheirOwnRoute(t *testing.T) {
	t.Parallel()
	large := strings.Repeat("v", 200_000)
	distantRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		_, others := c.startShortcuts()
		c.expect("OK", others[0], "SET", "large", large)
		for name, test := range map[string]struct {
			command []string
			want    string
		}{
			"large reply":    {[]string{"GET", "large"}, large},
			"large value":    {[]string{"EXPIRE", "large", "900"}, "1"},
			"large argument": {[]string{"SET", "other", large[:40_000]}, "OK"},
			"another group":  {[]string{"INCR", "{tag}"}, "1"},
			"script":         {[]string{"EVAL", "return 7", "0"}, "7"},
		} {
			c.Pass(2 * time.Second)
			commands, want := shortPipeline(name)
			if _, whole := c.expectPipeline(others[0], slices.Insert(commands, 5, test.command), slices.Insert(want, 5, test.want)); whole {
				t.Errorf("%s: the executor ran all commands", name)
			}
		}
	})
}

func TestShortPipelineDoesNotWaitForOtherWorkOfTheExecutor(t *testing.T) {
	t.Parallel()
	distantRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		_, others := c.startShortcuts()
		expectQuick := func(prefix string) {
			if took, _ := c.runShortPipeline(others[0], prefix); took > 400*time.Millisecond {
				t.Errorf("%s: the pipeline took %v", prefix, took)
			}
			c.Pass(2 * time.Second)
		}
		reply := c.startGated(others[1], "first second")
		c.atGate(func() { expectQuick("long transaction") })
		c.passGates(reply)

		before := c.contents(others[1])
		export := c.stallExport(others[1], 0)
		expectQuick("export")
		expectQuick(c.tags(1)[0] + "paused journal")
		exported, err := export.finish()
		if err != nil || len(exported) < len(before) {
			t.Errorf("the export has %d of %d keys: %v", len(exported), len(before), err)
		}

		c.longEvery.Store(1)
		expectQuick("no memory in a batch")
	})
}

func TestShortcutSendsTheKeyspaceEventsOfPlainCommands(t *testing.T) {
	t.Parallel()
	distantRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		_, others := c.startShortcuts()
		feed := c.subscribe(others[1], "EAmn", "__keyevent@0__:*")
		c.Pass(2 * time.Second)
		commands, want := shortPipeline("k")
		commands = append(commands, []string{"DEL", "missing"})
		for _, command := range commands {
			c.do(others[0], command...)
		}
		events := feed.after(time.Second)
		c.expect("OK", others[0], "FLUSHDB")
		feed.after(2 * time.Second)
		if _, atExecutor := c.expectPipeline(others[0], commands, append(want, "0")); !atExecutor || len(events) == 0 {
			t.Fatal("the pipeline took no shortcut, or has no events")
		}
		feed.expect(time.Second, events...)
	})
}

// The tombstone settles an earlier write with an unknown outcome.
func TestShortcutWritesATombstoneForAMissingKey(t *testing.T) {
	t.Parallel()
	distantRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		executor, others := c.startShortcuts()
		commands, want := shortPipeline("k")
		c.expectPipeline(others[0], append(commands, []string{"DEL", "missing"}), append(want, "0"))
		c.Pass(2 * time.Second)
		if e, err := c.Store(executor).Get(t.Context(), []byte("missing"), nil); err != nil || !e.Deleted {
			t.Errorf("got %+v, %v", e, err)
		}
	})
}

func TestMultiThatDeletesAMissingKeyAbortsNoWatch(t *testing.T) {
	t.Parallel()
	distantRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		_, others := c.startShortcuts()
		watcher := c.dial(others[1])
		defer watcher.close()
		for key, length := range map[string]int{"alone": 0, "shortcut": 3} {
			watcher.pipeline([]string{"WATCH", key})
			commands, want := shortPipeline(key)
			commands = append(commands[:length], []string{"MULTI"}, []string{"DEL", key}, []string{"GET", "other"}, []string{"EXEC"})
			c.expectPipeline(others[0], commands, append(want[:length], "OK", "QUEUED", "QUEUED", "[0 nil]"))
			if got := watcher.multi([]string{"INCR", key}); got != "[1]" {
				t.Errorf("%s: EXEC returned %s", key, got)
			}
		}
	})
}

func TestReadFromOneReplicaNeedsNoExecutor(t *testing.T) {
	t.Parallel()
	distantRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		executor, others := c.startShortcuts()
		must(t, c.Put(others[0], "claimed", "old", "all"))
		c.expect("OK", others[0], "MSET", "claimed", "new", "other", "new")
		if got, err := c.Get(others[0], "claimed", "one"); got != "new" {
			t.Errorf("with the executor: got %q, %v", got, err)
		}
		c.Kill(executor)
		c.Kill(others[1])
		if got, err := c.Get(others[0], "claimed", "one"); got != "old" && got != "new" {
			t.Errorf("without a majority: got %q, %v", got, err)
		}
		if got, err := c.Get(others[0], "claimed", "quorum"); err == nil {
			t.Errorf("a quorum read got %q", got)
		}
	})
}

// expectWritesAtLastNode kills all nodes but a key's owner, and writes the key there with W=1.
func (c *txnCluster) expectWritesAtLastNode(key string) {
	c.t.Helper()
	owner := c.majorityOf([]byte(key))[0]
	for _, name := range c.others(owner) {
		c.Kill(name)
	}
	must(c.t, c.Put(owner, key, "alone", "one"))
	if got, err := c.Get(owner, key, "one"); got != "alone" {
		c.t.Errorf("got %q, %v", got, err)
	}
}

func TestKeysOfAShortcutNeedNoMajorityAfterItsReply(t *testing.T) {
	t.Parallel()
	for _, key := range []string{"warm0", "warm1s", "warm2s"} {
		distantRounds(t, key, Options{}, func(_ *testing.T, c *txnCluster) {
			c.startShortcuts()
			c.expectWritesAtLastNode(key)
		})
	}
}

func TestMinorityWritesTurnShortcutsOffAtAllNodes(t *testing.T) {
	t.Parallel()
	distantRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		_, others := c.startShortcuts()
		for _, consistency := range []string{"all", "quorum", "one"} {
			must(t, c.Put(others[1], "other", "v", consistency))
			c.Pass(5 * time.Second)
			for _, through := range others {
				if _, atExecutor := c.runShortPipeline(through, consistency+through); atExecutor == (consistency == "one") {
					t.Errorf("after a write to %s, %s takes a shortcut: %t", consistency, through, atExecutor)
				}
			}
		}
	})
}

func TestShortcutNeitherEndsNorProlongsTheClaimsOfOtherTransactions(t *testing.T) {
	t.Parallel()
	distantRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		executor, others := c.startShortcuts()
		for range 2 { // The keys then outlast the next write-back.
			c.expect("OK", others[0], "MSET", "k0", "0", "other", "0")
		}
		c.runShortPipeline(others[0], "k")
		c.Pass(zoneRoundTrip)
		for key, want := range map[string]bool{"k0": true, "k1": false} {
			if e, err := c.Store(executor).Get(t.Context(), []byte(key), nil); err != nil || claim.Is(&e) != want {
				t.Errorf("%s: got %+v, %v; want a claim: %t", key, e, err, want)
			}
		}
		commands, _ := shortPipeline("k")
		for range 20 {
			c.pipeline(others[0], commands...)
			c.Pass(100 * time.Millisecond)
		}
		c.expectWritesAtLastNode("k0")
	})
}
