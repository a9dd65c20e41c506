package nodetest

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/txn"
)

// addJob computes a key, as the scripts of job queues do. It answers with the job's number.
const addJob = `local id = redis.call('INCR', KEYS[1]) redis.call('HSET', 'job:'..id, 'data', ARGV[1]) redis.call('RPUSH', KEYS[2], ARGV[1]) return id`

func addJobs(count int) (commands [][]string) {
	for i := range count {
		commands = append(commands, []string{"EVAL", addJob, "2", "id", "queue", strconv.Itoa(i + 1)})
	}
	return commands
}

func oneTo(count int) (all []string) {
	for i := range count {
		all = append(all, strconv.Itoa(i+1))
	}
	return all
}

func (c *txnCluster) pipeline(name string, commands ...[]string) []string {
	conn := c.dial(name)
	defer conn.close()
	return conn.pipeline(commands...)
}

func (c *txnCluster) commits(executor string) int64 { return c.process(executor).layer.Stats().Commits }

func TestPipelinedScriptsShareCommits(t *testing.T) {
	t.Parallel()
	txnScenario(t, Options{}, func(t *testing.T, c *txnCluster) {
		executor, others := c.someExecutor()
		before := c.process(executor).layer.Stats()
		if got := c.pipeline(others[0], addJobs(300)...); !slices.Equal(got, oneTo(300)) {
			t.Errorf("got %q", got)
		}
		after := c.process(executor).layer.Stats()
		if commits, fetches := after.Commits-before.Commits, c.fetches.Load(); commits > 10 || fetches > 20 || after.Requests-before.Requests < 300 {
			t.Errorf("%d transactions took %d commits and %d fetches", after.Requests-before.Requests, commits, fetches)
		}
		c.expect(array(oneTo(300)...), others[1], "LRANGE", "queue", "0", "-1")
		c.expect("300", others[1], "HGET", "job:300", "data")
	})
}

// A short EVALSHA stands for a long source, which every part of a sequence carries.
func TestSequenceIsLimitedByTheSourcesOfItsScripts(t *testing.T) {
	t.Parallel()
	txnScenario(t, Options{}, func(t *testing.T, c *txnCluster) {
		executor, _ := c.someExecutor()
		sha := c.pipeline(executor, []string{"SCRIPT", "LOAD", "--" + strings.Repeat("x", 200<<10) + "\n" + addJob})[0]
		commands := addJobs(340) // 66 MiB of sources
		for _, command := range commands {
			command[0], command[1] = "EVALSHA", sha
		}
		before := c.commits(executor)
		if got := c.pipeline(executor, commands...); !slices.Equal(got, oneTo(340)) {
			t.Errorf("got %q", got)
		}
		if commits := c.commits(executor) - before; commits < 15 || commits > 40 {
			t.Errorf("340 scripts took %d commits, want about one for every 4 MiB", commits)
		}
	})
}

// Reads are part of the order too: none may see a later write of its own pipeline after a takeover.
func TestPipelinedTransactionsRunOnceAndInOrderAcrossATakeover(t *testing.T) {
	t.Parallel()
	const jobs = 150
	for _, step := range []txn.Step{txn.StepClaim, txn.StepValidate, txn.StepSpill, txn.StepCommit, txn.StepReply, "half the claims"} {
		for _, crash := range []bool{true, false} {
			txnRounds(t, fmt.Sprint(step, ", crash ", crash), Options{}, func(t *testing.T, c *txnCluster) {
				executor, others := c.someExecutor()
				c.expect("0", others[0], "EVAL", "return 0", "2", "a", "b")
				var commands [][]string
				var want []string
				for i, add := range addJobs(jobs) {
					commands, want = append(commands, add, []string{"LLEN", "queue"}), append(want, strconv.Itoa(i+1), strconv.Itoa(i+1))
				}
				fault := c.Pause
				if crash {
					fault = c.Kill
				}
				c.trap.arm(step, 0, fault)
				if got := c.pipeline(others[0], commands...); !slices.Equal(got, want) {
					t.Errorf("got %q", got)
				}
				c.awaitVictim()
				if !crash {
					c.Resume(executor)
					c.Pass(time.Second)
				}
				c.expect(array(oneTo(jobs)...), others[1], "LRANGE", "queue", "0", "-1")
				c.expect(strconv.Itoa(jobs), others[1], "GET", "id")
			})
		}
	}
}

func TestPipelineKeepsItsOrderAroundJobsThatNeedTheirOwnRoute(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct{ script, want, length string }{
		"an error":           {"redis.call('RPUSH', KEYS[2], 'x') redis.call('LPUSH', KEYS[1], 'x')", "-WRONGTYPE", "11"},
		"a value too large":  {"redis.call('RPUSH', KEYS[2], 'x') redis.call('SET', 'large', string.rep('x', 2^21))", "-ERR", "10"},
		"a large reply":      {"redis.call('RPUSH', KEYS[2], 'x') return string.rep('y', 100000)", "yyy", "11"},
		"many keys":          {"for i = 1, 1500 do redis.call('GET', 'k'..i) end return redis.call('RPUSH', KEYS[2], 'x')", "6", "11"},
		"a syntax error":     {"return return", "-ERR", "10"},
		"a dependent lookup": {"local k = 'id' for i = 1, 20 do k = (redis.call('GET', k) or '')..i end return redis.call('LLEN', KEYS[2])", "5", "10"},
	} {
		txnRounds(t, name, Options{}, func(t *testing.T, c *txnCluster) {
			_, others := c.someExecutor()
			got := c.pipeline(others[0], slices.Insert(addJobs(10), 5, []string{"EVAL", test.script, "2", "id", "queue"})...)
			if !strings.HasPrefix(got[5], test.want) || !slices.Equal(slices.Delete(slices.Clone(got), 5, 6), oneTo(10)) {
				t.Errorf("got %.100q", got)
			}
			c.expect(test.length, others[1], "LLEN", "queue")
		})
	}
}

func TestWaitersAreServedBetweenPipelinedTransactions(t *testing.T) {
	t.Parallel()
	txnScenario(t, Options{}, func(t *testing.T, c *txnCluster) {
		_, others := c.someExecutor()
		c.expect("2", others[0], "RPUSH", "from", "a", "b")
		waiter := c.block(others[1], "BLPOP", "to", "0")
		move, back := []string{"LMOVE", "from", "to", "LEFT", "RIGHT"}, []string{"LMOVE", "to", "from", "LEFT", "RIGHT"}
		if got := append(c.pipeline(others[0], move, back, move, back), waiter()); !slices.Equal(got, []string{"a", "nil", "b", "b", "[to a]"}) {
			t.Errorf("got %q", got)
		}
	})
}

func mixedCommands(prefix string, jobs int) (commands [][]string, want []string) {
	for i := range jobs {
		key := fmt.Sprint(prefix, i)
		commands = append(commands, []string{"HSET", key, "f", "v"}, []string{"EXPIRE", key, "99"}, []string{"SADD", prefix, key})
		want = append(want, "1", "1", "1")
	}
	return commands, want
}

func TestOnlyMixedPipelinesWithManyTurnsUseTheExecutor(t *testing.T) {
	t.Parallel()
	txnScenario(t, Options{}, func(t *testing.T, c *txnCluster) {
		executor, others := c.someExecutor()
		short, _ := mixedCommands("short", 1)
		long, want := mixedCommands("long", 100)
		requests := func() int64 { return c.process(executor).layer.Stats().Requests }
		c.Pass(5 * time.Second)
		before := requests()
		c.pipeline(others[0], short...)
		if requests() != before {
			t.Errorf("a short mixed pipeline took %d transactions", requests()-before)
		}
		commits := c.commits(executor)
		if got := c.pipeline(others[0], long...); !slices.Equal(got, want) || requests()-before < 290 || c.commits(executor)-commits > 5 {
			t.Errorf("a long one took %d transactions and %d commits, and got %q", requests()-before, c.commits(executor)-commits, got)
		}
	})
}

// With one replica, a member that is down can take the journal with it, but leaves other keys available.
func TestMixedPipelineDoesNotWaitForAnUnavailableExecutor(t *testing.T) {
	t.Parallel()
	txnScenario(t, Options{Replicas: 1}, func(t *testing.T, c *txnCluster) {
		executor, others := c.someExecutor()
		var commands [][]string
		for i := 0; len(commands) < 100; i++ {
			if key := fmt.Sprint("k", i); !slices.Contains(c.process(executor).Substrate.Replicas([]byte(key)), executor) {
				commands = append(commands, []string{"INCR", key}, []string{"EXISTS", key})
			}
		}
		c.Kill(executor)
		c.Pass(3 * time.Second)
		began := time.Now()
		if got := c.pipeline(others[0], commands...); !slices.Equal(got, slices.Repeat([]string{"1"}, 100)) || time.Since(began) > time.Second {
			t.Errorf("got %q after %v", got, time.Since(began))
		}
	})
}
