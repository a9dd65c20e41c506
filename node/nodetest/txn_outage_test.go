package nodetest

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/txn"
	"github.com/thunderdb/thunderdb/txn/format"
)

// gossipNotices is enough time for gossip to report a failure.
const gossipNotices = 5 * time.Second

// majorityOf returns the fewest replicas without which a stored key has no quorum.
func (c *txnCluster) majorityOf(key []byte) []string {
	replicas := c.process(c.Live()[0]).Substrate.Replicas(key)
	return replicas[:(len(replicas)+1)/2]
}

func namesExcept(names, excluded []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return slices.Contains(excluded, name) })
}

func (c *txnCluster) survives(key string, victims []string) bool {
	replicas := c.process(c.Live()[0]).Substrate.Replicas([]byte(key))
	return len(namesExcept(replicas, victims)) > len(replicas)/2
}

// survivingKeys returns keys that keep their quorum without some nodes.
func (c *txnCluster) survivingKeys(prefix string, n int, victims []string) (keys []string) {
	for i := 0; len(keys) < n; i++ {
		if key := fmt.Sprint(prefix, i); c.survives(key, victims) {
			keys = append(keys, key)
		}
	}
	return keys
}

func (c *txnCluster) lostKey(victims []string) string {
	keys := numberedKeys(200)
	return keys[slices.IndexFunc(keys, func(key string) bool { return !c.survives(key, victims) })]
}

func (c *txnCluster) ranPerKey() int64 { return c.total(func(s txn.Stats) int64 { return s.PerKey }) }

// expectNoJournal fails the test unless a command is refused because of its journal.
func (c *txnCluster) expectNoJournal(through string, args ...string) {
	c.t.Helper()
	if reply := c.do(through, args...); !notExecuted(reply) || !strings.Contains(reply, "journal") {
		c.t.Errorf("%s through %s returns %.200s, want a refusal that names the journal", args[0], through, reply)
	}
}

// expectPlainCommands checks that commands on two keys succeed within a time. Without any journal, MSET must fail instead.
func (c *txnCluster) expectPlainCommands(nodes, keys []string, hasJournal bool, limit time.Duration) {
	c.t.Helper()
	began := time.Now()
	if hasJournal {
		c.expect("OK", nodes[0], msetAll(keys, "v")...)
	} else {
		c.expectNoJournal(nodes[0], msetAll(keys, "v")...)
		c.expect("0", nodes[1], onKeys("EXISTS", keys)...)
		c.expectEach("OK", nodes[0], onEach(keys, "SET", "v"))
	}
	c.expect("v", nodes[1], "GET", keys[0])
	c.expect("[v v]", nodes[1], onKeys("MGET", keys)...)
	c.expect("2", nodes[1], onKeys("DEL", keys)...)
	c.expect("0", nodes[0], onKeys("EXISTS", keys)...)
	if took := time.Since(began); took > limit {
		c.t.Errorf("the commands on %q took %v", keys, took)
	}
}

func TestAcknowledgedWritesOutliveTheirJournal(t *testing.T) {
	t.Parallel()
	for _, replicas := range []int{1, 2} {
		txnRounds(t, fmt.Sprint(replicas, " replicas "), Options{Replicas: replicas}, func(_ *testing.T, c *txnCluster) {
			victims := c.majorityOf(format.HeadKey(0))
			through := namesExcept(three, victims)[0]
			k := c.survivingKeys("k", 14, victims)
			c.setEach(through, msetAll(k, "old")[1:]...)
			conn := c.dial(through)
			defer conn.close()
			set := func(key string) []string { return []string{"SET", key, "new"} }

			c.expect("2", through, "DEL", k[0], k[1])
			c.expect("OK", through, "MSET", k[2], "new", k[4], "new")
			c.expect("OK", through, "RENAME", k[2], k[3])
			conn.multi(set(k[5]), set(k[6]))
			conn.script(set(k[7]), set(k[8]))
			conn.pipeline(slices.Repeat([][]string{msetAll(k[9:11], "new"), set(k[11])}, 10)...)
			c.longEvery.Store(1)
			c.expect("OK", through, msetAll(k[12:], "new")...)
			c.Kill(victims[0])

			for _, key := range k[:3] {
				c.expect("nil", through, "GET", key)
			}
			for _, key := range k[3:] {
				c.expect("new", through, "GET", key)
			}
		})
	}
}

func TestCommandsOnAvailableKeysSucceedWhileAnyNodeIsDown(t *testing.T) {
	t.Parallel()
	for _, victim := range three {
		txnRounds(t, victim+" ", Options{Replicas: 1}, func(t *testing.T, c *txnCluster) {
			victims := []string{victim}
			nodes := namesExcept(three, victims)
			var pairs [][]string
			for _, tag := range append(c.tags(2), "") {
				pairs = append(pairs, c.survivingKeys(tag+"k", 2, victims))
			}
			pairs = append(pairs, []string{pairs[0][0], pairs[1][0]})
			hasJournal := c.survives(string(format.HeadKey(0)), victims) || c.survives(string(format.RegistryKey), victims)
			c.expect("OK", nodes[0], "MSET", "a", "1", "b", "2")
			c.Kill(victim)
			c.Pass(10 * time.Millisecond) // Its connections are reset.
			for range 2 {
				for _, keys := range pairs {
					c.expectPlainCommands(nodes, keys, hasJournal, 2*time.Second)
				}
				c.Pass(gossipNotices)
			}

			lost := []string{"MSET", pairs[2][0], "torn", c.lostKey(victims), "torn"}
			conn := c.dial(nodes[0])
			defer conn.close()
			writes := [][]string{msetAll(pairs[2], "v")}
			if !hasJournal {
				writes = onEach(pairs[2], "SET", "v")
			}
			got := conn.pipeline(append(slices.Clone(writes), lost, onKeys("MGET", pairs[2]))...)
			if n := len(writes); slices.ContainsFunc(got[:n], failed) || !notExecuted(got[n]) || got[n+1] != "[v v]" {
				t.Errorf("a pipeline with one unavailable key returns %q", got)
			}
			began := time.Now()
			got = conn.pipeline(slices.Repeat(append(writes, onKeys("DEL", pairs[2])), 8)...)
			if took := time.Since(began); slices.ContainsFunc(got, failed) || took > time.Second {
				t.Errorf("a sequence returns %q after %v", got, took)
			}

			c.Start(victim)
			c.AwaitSettled()
			c.Pass(time.Second)
			before := c.ranPerKey()
			for _, keys := range pairs {
				c.expectPlainCommands(nodes, keys, true, 2*time.Second)
			}
			if c.ranPerKey() != before {
				t.Error("commands still run per key after the outage")
			}
		})
	}
}

func TestWithoutAJournalMSETFailsAndDELRunsPerKey(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{Replicas: 1, Nodes: five}, func(t *testing.T, c *txnCluster) {
		victims := c.killAllJournals()
		through := c.Live()[0]
		keys := c.survivingKeys("k", 2, victims)
		for range 2 {
			c.expect("OK", through, "SET", keys[0], "old")
			c.expectNoJournal(through, msetAll(keys, "new")...)
			c.expect("[old nil]", through, onKeys("MGET", keys)...)
			c.expect("1", through, onKeys("DEL", keys)...)
			c.expect("0", through, onKeys("EXISTS", keys)...)
			c.Pass(gossipNotices)
		}
		if got := c.ranPerKey(); got != 2 {
			t.Errorf("%d commands were counted as atomic only per key, want the 2 deletions", got)
		}
	})
}

// killJournal kills a majority of the replicas of a journal that has a substitute. It returns the prefix of that
// journal's keys, and eight of them that keep their quorum.
func (c *txnCluster) killJournal() (prefix string, keys []string) {
	victims := c.majorityOf(format.HeadKey(0))
	if !c.survives(string(format.RegistryKey), victims) { // Only journal 0 can be a substitute.
		tags := c.tags(5)
		prefix = tags[slices.IndexFunc(tags, func(tag string) bool {
			victims = c.majorityOf(format.HeadKey(c.home(tag)))
			return c.survives(string(format.HeadKey(0)), victims)
		})]
	}
	keys = c.survivingKeys(prefix+"k", 8, victims)
	for _, victim := range victims {
		c.Kill(victim)
	}
	c.Pass(10 * time.Millisecond)
	return prefix, keys
}

func TestSubstituteJournalRunsALongScriptOnItsKey(t *testing.T) {
	t.Parallel()
	opts := Options{Replicas: 3, Nodes: append(slices.Clone(five), "n6")}
	txnRounds(t, "", opts, func(_ *testing.T, c *txnCluster) {
		_, keys := c.killJournal()
		through := c.Live()[0]
		c.expect("OK", through, msetAll(keys, "1")...) // The substitute claims the keys.
		c.longEvery.Store(1)
		c.expect("2", through, "EVAL", "return redis.call('INCR', KEYS[1])", "1", keys[0])
		c.expect("2", through, "GET", keys[0])
	})
}

// withoutSubstitute describes a cluster that has only journal 0, because its stores may evict the registry of journals.
var withoutSubstitute = Options{Replicas: 1, lossy: true}

func TestScriptWithoutASubstituteWaitsForItsJournal(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", withoutSubstitute, func(_ *testing.T, c *txnCluster) {
		victims := c.majorityOf(format.HeadKey(0))
		through := namesExcept(three, victims)[0]
		keys := c.survivingKeys("k", 2, victims)
		c.Kill(victims[0])
		c.Pass(gossipNotices)
		const usesUndeclaredKey = "return redis.call('INCR', KEYS[1]) + redis.call('INCR', ARGV[1])"
		var client sync.WaitGroup
		client.Go(func() { c.expect("2", through, "EVAL", usesUndeclaredKey, "1", keys[0], keys[1]) })
		c.Pass(500 * time.Millisecond)
		c.Start(victims[0])
		client.Wait()
	})
}

func TestSubstituteJournalKeepsCommandsAtomic(t *testing.T) {
	t.Parallel()
	for _, replicas := range []int{1, 3} {
		opts := Options{Replicas: replicas, Nodes: append(slices.Clone(five), "n6")}
		txnRounds(t, fmt.Sprint(replicas, " replicas "), opts, func(t *testing.T, c *txnCluster) {
			prefix, keys := c.killJournal()
			nodes := c.Live()
			for range 10 {
				var clients sync.WaitGroup
				clients.Go(func() { c.expect("OK", nodes[0], msetAll(keys, "A")...) })
				clients.Go(func() { c.expect("OK", nodes[1], msetAll(keys, "B")...) })
				clients.Go(func() {
					if reply := c.do(nodes[2], onKeys("MGET", keys)...); len(slices.Compact(elements(reply))) != 1 {
						t.Errorf("MGET returns %s", reply)
					}
				})
				clients.Wait()
				c.expect(c.do(nodes[3], "GET", keys[0]), nodes[3], "GET", keys[7])
			}
			if n := c.ranPerKey(); n > 0 {
				t.Errorf("%d commands ran per key", n)
			}
			warnings := c.process(nodes[0]).layer.OutageWarnings
			c.Pass(gossipNotices)
			if got := warnings(); len(got) != 1 || strings.Contains(got[0].What, "databases 0") != (prefix == "") {
				t.Errorf("the warnings are %v", got)
			}
		})
	}
}

func TestJournalAvoidsSegmentsOnANodeThatIsDown(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{Replicas: 1}, func(_ *testing.T, c *txnCluster) {
		victims := namesExcept(three, c.majorityOf(format.HeadKey(0)))[:1]
		keys := c.survivingKeys("k", 60, victims)
		c.Kill(victims[0])
		through := c.Live()[0]
		for pair := range slices.Chunk(keys, 2) {
			c.expect("OK", through, msetAll(pair, strings.Repeat("v", 5000))...)
		}
		large := strings.Repeat("w", 80_000)
		c.expectNoJournal(through, msetAll(keys, large)...) // It has too many segments to avoid the node.
		c.expectEach("5000", through, onEach(keys, "STRLEN"))
		c.expectEach("OK", through, onEach(keys, "SET", large))
		c.expect("60", through, onKeys("DEL", keys)...)
	})
}

func TestCommandThatMayHaveCommittedTakesNoDetour(t *testing.T) {
	t.Parallel()
	for name, command := range map[string]func(keys []string) []string{
		"MSET": func(keys []string) []string { return msetAll(keys, "first") },
		"DEL":  func(keys []string) []string { return onKeys("DEL", keys) },
	} {
		txnRounds(t, name, Options{Replicas: 1}, func(t *testing.T, c *txnCluster) {
			victims := c.majorityOf(format.HeadKey(0))
			nodes := namesExcept(three, victims)
			keys := c.survivingKeys("k", 4, victims)
			c.setEach(nodes[0], msetAll(keys, "old")[1:]...)
			c.trap.arm(txn.StepReply, 0, c.Pause)
			var client sync.WaitGroup
			client.Go(func() {
				if reply := c.do(nodes[0], command(keys[:2])...); !hasCode(reply, "UNCERTAIN") {
					t.Errorf("%s returns %s", name, reply)
				}
			})
			c.awaitVictim()
			c.Pass(time.Second)
			c.expect("2", nodes[0], onKeys("DEL", keys[2:])...) // Gossip has not noticed the failure yet.
			client.Wait()

			c.expectEach("OK", nodes[1], onEach(keys[:2], "SET", "second")) // They replace the claims.
			c.Resume(victims[0])
			c.Pass(gossipNotices)
			c.expect("[second second]", victims[0], "MGET", keys[0], keys[1])
		})
	}
}

// The head has a quorum, but no takeover can finish, because a key of the last commit has none.
func TestCommandsAvoidAJournalThatCannotBeReplayed(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{Replicas: 1}, func(_ *testing.T, c *txnCluster) {
		executor := c.majorityOf(format.HeadKey(0))
		victims := namesExcept(three, executor)[:1]
		keys := c.survivingKeys("k", 3, victims)
		c.expect("OK", executor[0], "MSET", keys[2], "v", c.lostKey(victims), "v")
		c.Kill(executor[0])
		c.Kill(victims[0])
		c.Start(executor[0])
		c.Pass(gossipNotices)
		c.expectPlainCommands(c.Live(), keys[:2], true, 6*time.Second)
	})
}

// After a conflict, nodes send a key's plain operations to the executor for a while, even once it is released.
func TestDivertedOperationsReturnToTheirKeyWhileNoJournalRuns(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", withoutSubstitute, func(_ *testing.T, c *txnCluster) {
		victims := c.majorityOf(format.HeadKey(0))
		through := namesExcept(three, victims)[0]
		keys := c.survivingKeys("k", 2, victims)
		c.accept(through, incrAll(keys...)...)
		c.stall.Store(int64(100 * time.Millisecond))
		var client sync.WaitGroup
		client.Go(func() { c.accept(through, incrAll(keys...)...) })
		c.Pass(50 * time.Millisecond)
		c.expect("3", through, "INCR", keys[0])
		client.Wait()
		c.Kill(victims[0])
		c.Pass(10 * time.Millisecond)
		c.expect("3", through, "GET", keys[0])
		c.expect("4", through, "INCR", keys[0])
	})
}

func TestSmallTransactionsSurviveABatchWhoseSegmentsAreDown(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{Replicas: 1}, func(_ *testing.T, c *txnCluster) {
		victims := namesExcept(three, c.majorityOf(format.HeadKey(0)))[:1]
		keys := c.survivingKeys("k", 50, victims)
		c.Kill(victims[0])
		c.Pass(gossipNotices)
		through := c.Live()[0]
		c.stall.Store(int64(20 * time.Millisecond)) // Requests gather while a batch runs.
		var clients sync.WaitGroup
		for pair := range slices.Chunk(keys[:4], 2) {
			clients.Go(func() {
				for range 30 {
					c.accept(through, incrAll(pair...)...)
				}
			})
		}
		c.expectNoJournal(through, msetAll(keys[4:], strings.Repeat("w", 80_000))...) // Its batch finds no segments.
		clients.Wait()
	})
}
