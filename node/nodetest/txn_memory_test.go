package nodetest

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/txn"
)

const smallPool = 4 << 20

func TestRequestThatCannotFitIsRefusedByName(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		executor, others := c.someExecutor()
		for i := 0; i < 8000; i += 1000 {
			c.push(executor, "list", i, i+1000)
		}
		c.expect("1", executor, "SADD", "set", "member")
		c.expect("OK", executor, "SET", "text", strings.Repeat("x", 1<<19))
		c.memory.Store(smallPool)
		const collect = "local t = {} while true do t[#t+1] = string.rep('x', 1e4) end"
		gets := slices.Repeat([][]string{{"GET", "text"}}, 10)
		for name, run := range map[string]func(*redisConn) string{
			"a large read":    func(r *redisConn) string { return r.pipeline([]string{"LRANGE", "list", "0", "-1"})[0] },
			"a large pop":     func(r *redisConn) string { return r.pipeline([]string{"LPOP", "list", "8000"})[0] },
			"a blocking pop":  func(r *redisConn) string { return r.pipeline(strings.Fields("BLMPOP 0 1 list LEFT COUNT 8000"))[0] },
			"a copy":          func(r *redisConn) string { return r.pipeline([]string{"COPY", "list", "copy"})[0] },
			"a dump":          func(r *redisConn) string { return r.pipeline([]string{"DUMP", "list"})[0] },
			"random members":  func(r *redisConn) string { return r.pipeline([]string{"SRANDMEMBER", "set", "-1000000"})[0] },
			"those in MULTI":  func(r *redisConn) string { return r.multi([]string{"SRANDMEMBER", "set", "-1000000"}) },
			"those in Lua":    func(r *redisConn) string { return r.script([]string{"SRANDMEMBER", "set", "-300000"}) },
			"reads of a key":  func(r *redisConn) string { return r.multi(gets...) },
			"reads of keys":   func(r *redisConn) string { return r.multi(append(gets, []string{"DEL", "set"})...) },
			"a heap":          func(r *redisConn) string { return r.pipeline([]string{"EVAL", collect, "0"})[0] },
			"a heap, one key": func(r *redisConn) string { return r.pipeline([]string{"EVAL", collect, "1", "a"})[0] },
			"a heap, keys":    func(r *redisConn) string { return r.pipeline([]string{"EVAL", collect, "2", "a", "b"})[0] },
			"writes": func(r *redisConn) string {
				return r.pipeline([]string{"EVAL", "for i = 1, 50 do redis.call('SETRANGE', 'k'..i, 1e5, 'x') end", "2", "a", "b"})[0]
			},
			"watches": func(r *redisConn) string {
				return r.pipeline(append([]string{"WATCH"}, strings.Fields(sequence(0, 10_000))...))[0]
			},
		} {
			for _, through := range []string{executor, others[0]} {
				conn := c.dial(through)
				if got := run(conn); !hasCode(got, "ERR") || !strings.Contains(got, "memory") {
					t.Errorf("%s through %s: got %.200q", name, through, got)
				}
				conn.close()
			}
		}
		c.expect("8000", others[1], "LLEN", "list")
		c.expect("1", others[1], "EXISTS", "set", "copy", "k1")
		c.awaitFreeMemory()
	})
}

// Each reply fits, but not all at once.
func TestLargeRepliesTakeTurns(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		executor, _ := c.someExecutor()
		c.push(executor, "list", 0, 1000)
		c.memory.Store(smallPool)
		read, want := []string{"LRANGE", "list", "0", "-1"}, "["+sequence(0, 1000)+"]"
		var replies []<-chan string
		for i := range 12 {
			replies = append(replies, c.start(func() string { return c.do(three[i%3], read...) }))
		}
		for _, reply := range replies {
			if got := <-reply; got != want {
				t.Errorf("a concurrent read got %.200q", got)
			}
		}
		for _, name := range three {
			conn := c.dial(name)
			for _, got := range conn.pipeline(slices.Repeat([][]string{read, {"LRANGE", "list", "0", "-1"}}, 6)...) {
				if got != want {
					t.Errorf("a pipelined read through %s got %.200q", name, got)
				}
			}
			conn.close()
		}
		c.awaitFreeMemory()
	})
}

func TestEntryForManyReadersStaysWithinMemory(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		executor, _ := c.someExecutor()
		c.memory.Store(smallPool)
		var replies []func() string
		for i := range 30 {
			replies = append(replies, c.block(three[i%3], "XREAD", "BLOCK", "0", "STREAMS", "s", "$"))
		}
		fields := []string{"XADD", "s", "1-1", "f", strings.Repeat("v", 1500)}
		conn := c.dial(executor)
		defer conn.close()
		var adds [][]string
		for i := range 200 {
			fields[2] = fmt.Sprint(i+1, "-1")
			adds = append(adds, slices.Clone(fields))
		}
		if got := conn.multi(adds...); failed(got) {
			t.Fatal(got)
		}
		for i, reply := range replies {
			if got := reply(); strings.Count(got, fields[4]) != len(adds) {
				t.Errorf("reader %d got %.200q", i, got)
			}
			if stats := c.process(executor).layer.Memory().Stats(); stats.Used > stats.Size {
				t.Errorf("the executor has overdrawn its pool: %+v", stats)
			}
		}
		c.awaitFreeMemory()
	})
}

func TestClientThatDoesNotReadLosesItsMemory(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		executor, _ := c.someExecutor()
		c.push(executor, "list", 0, 1000)
		c.memory.Store(smallPool)
		for range 5 {
			conn := c.dial(executor)
			defer conn.close()
			conn.conn.Write([]byte("LRANGE list 0 -1\r\n"))
		}
		c.Pass(time.Second)
		if stats := c.process(executor).layer.Memory().Stats(); stats.Used < 1<<20 {
			t.Errorf("unread replies hold %+v", stats)
		}
		c.expect("["+sequence(0, 1000)+"]", executor, "LRANGE", "list", "0", "-1")
	})
}

// The journal is many times the successor's cache, and has a reply that takes several frames.
func TestTakeoverReplaysALargeCommitInParts(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		executor, others := c.someExecutor()
		c.push(executor, "old", 0, 3000)
		c.Pass(3 * time.Second)
		var commands [][]string
		keys := []string{"EXISTS"}
		for i := range 8000 {
			commands = append(commands, []string{"RPUSH", "list", pad(fmt.Sprint(i))})
		}
		for i := range 40 {
			commands, keys = append(commands, []string{"SETRANGE", fmt.Sprint("k", i), "100000", "x"}), append(keys, fmt.Sprint("k", i))
		}
		c.trap.arm(txn.StepSpill, 0, func(string) { c.trap.step, c.trap.fault, c.trap.skip = txn.StepReply, c.Kill, 0 })
		conn := c.dial(others[0])
		defer conn.close()
		if got := conn.multi(append(commands, []string{"LPOP", "old", "3000"})...); !strings.HasSuffix(got, " ["+sequence(0, 3000)+"]]") {
			t.Errorf("got %.200q", got)
		}
		if slices.Contains(c.Live(), executor) {
			t.Fatal("the executor was not killed")
		}
		c.expect("["+sequence(0, 8000)+"]", others[1], "LRANGE", "list", "0", "-1")
		c.expect("40", others[1], append(keys, "old")...)
		c.awaitNoClaims()
		c.awaitFreeMemory()
	})
}

func TestBurstOfLargeAnswersMovesToTheExecutor(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		executor, others := c.someExecutor()
		value := strings.Repeat("v", 1<<20)
		c.expect("OK", executor, "SET", "large", value)
		requests := c.process(executor).layer.Stats().Requests
		c.expect(value, others[0], "GETEX", "large")
		if n := c.process(executor).layer.Stats().Requests - requests; n != 0 {
			t.Errorf("one large answer took %d requests to the executor", n)
		}
		var replies []<-chan string
		for i := range 64 { // more than an eighth of the pool
			replies = append(replies, c.start(func() string { return c.do(three[i%3], "GETEX", "large") }))
		}
		for _, reply := range replies {
			if got := <-reply; got != value {
				t.Errorf("got %.100q", got)
			}
		}
		if c.process(executor).layer.Stats().Requests == requests {
			t.Error("the coordinator made all the answers")
		}
	})
}

// Together they exceed the memory, and a reply that cannot be delivered would lose its elements.
func TestPipelinedLargePopsLoseNothing(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		executor, others := c.someExecutor()
		for _, through := range []string{executor, others[0]} {
			c.memory.Store(512 << 20)
			var pops [][]string
			for i := range 12 {
				c.push(executor, fmt.Sprint("q", i), 0, 800)
				pops = append(pops, []string{"LPOP", fmt.Sprint("q", i), "800"})
			}
			c.Pass(2 * time.Second)
			c.memory.Store(smallPool)
			conn := c.dial(through)
			for i, got := range conn.pipeline(pops...) {
				if got != "["+sequence(0, 800)+"]" {
					t.Errorf("pop %d through %s got %.200q", i, through, got)
				}
			}
			conn.close()
		}
		c.awaitFreeMemory()
	})
}

func TestUndeliveredLargeReplyIsNotLoggedAgainAndAgain(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		executor, others := c.someExecutor()
		c.push(executor, "list", 0, 2000)
		c.Pass(3 * time.Second)
		c.trap.arm(txn.StepCommit, 0, func(string) { c.Kill(others[0]) })
		c.do(others[0], "LPOP", "list", "2000")
		c.awaitVictim()
		c.Pass(time.Second)
		before := c.spilled.Load()
		for range 50 {
			c.expect("OK", executor, "RENAME", "second", "third")
			c.expect("OK", executor, "RENAME", "third", "second")
			c.Pass(100 * time.Millisecond)
		}
		if n := c.spilled.Load() - before; n > 500<<10 {
			t.Errorf("small transactions wrote %d bytes of segments", n)
		}
	})
}

func TestReadsStopAtTheirCallersLimit(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{Nodes: five}, func(t *testing.T, c *txnCluster) {
		value, mget := strings.Repeat("v", 100_000), []string{"MGET"}
		var ops []kv.Op
		for i := range 100 {
			key := fmt.Sprint("k", i)
			c.expect("OK", "n1", "SET", key, value+key)
			ops, mget = append(ops, kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: []byte(key)}}), append(mget, key)
		}
		read := 0
		for _, r := range c.Node("n1").DoAll(work.WithHolder(t.Context(), &work.Holder{MaxRead: len(value)}), ops) {
			read += len(r.Entry.Value)
			if r.Err != nil && !errors.Is(r.Err, peer.ErrLater) {
				t.Error(r.Err)
			}
		}
		if read == 0 || read > 40*len(value) {
			t.Errorf("read %d bytes at once", read)
		}
		c.memory.Store(16 << 20)
		got := elements(c.do("n2", mget...))
		for i, key := range mget[1:] {
			if len(got) != len(ops) || got[i] != value+key {
				t.Fatalf("MGET returned %d values, and not that of %s", len(got), key)
			}
		}
	})
}

func TestCommandWaitsForMemoryOnlyOnce(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		c.expect("OK", "n1", "SET", "k", strings.Repeat("v", 1<<20))
		conn := c.dial("n1")
		defer conn.close()
		requests := c.process("n1").requests
		must(t, requests.Acquire(t.Context(), requests.Size()))
		defer requests.Release(requests.Size())
		began := time.Now()
		got := conn.pipeline(append([]string{"MGET"}, slices.Repeat([]string{"k"}, 250)...))[0]
		if !hasCode(got, "OOM") || time.Since(began) > 15*time.Second {
			t.Errorf("got %.100q after %v of simulated time", got, time.Since(began))
		}
	})
}
