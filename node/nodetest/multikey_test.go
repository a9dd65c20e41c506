package nodetest

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/limits/clientmem"
	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/service"
)

// msetAll returns the command that gives keys one value.
func msetAll(keys []string, value string) []string {
	args := []string{"MSET"}
	for _, key := range keys {
		args = append(args, key, value)
	}
	return args
}

func onKeys(name string, keys []string) []string { return append([]string{name}, keys...) }

// setEach stores pairs of a key and a value by plain writes, which leave the keys unclaimed.
func (c *txnCluster) setEach(through string, pairs ...string) {
	c.t.Helper()
	var ops []kv.Op
	for pair := range slices.Chunk(pairs, 2) {
		ops = append(ops, kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: []byte(pair[0]), Value: []byte(pair[1])}})
	}
	for i, reply := range c.DoAll(c.t.Context(), through, ops) {
		if reply.Err != nil {
			c.t.Fatalf("put %q through %s: %v", ops[i].Key, through, reply.Err)
		}
	}
}

// command runs a command as POST /v1/command and the embedded client do, and returns its reply as JSON.
func (c *txnCluster) command(through string, needs service.Needs, words ...string) string {
	session := c.process(through).Service.Open(c.t.Context(), new(clientmem.Room), auth.Cluster)
	defer session.Close()
	session.Needs = needs
	var args [][]byte
	for _, word := range words {
		args = append(args, []byte(word))
	}
	reply, _, err := session.Command(nil, args)
	if err != nil {
		c.t.Errorf("%s: %v", words[0], err)
	}
	return string(reply)
}

func TestConcurrentCommandsSeeAllKeysOrNone(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		keys := numberedKeys(8)
		expectUniform := func(reply string) {
			if len(slices.Compact(elements(strings.ReplaceAll(reply, ",", " ")))) != 1 {
				t.Errorf("MGET returned %s", reply)
			}
		}
		for round := range 12 {
			var clients sync.WaitGroup
			clients.Go(func() { c.do("n1", msetAll(keys, "A")...) })
			clients.Go(func() { c.command("n2", service.Needs{}, msetAll(keys, "B")...) })
			clients.Go(func() { expectUniform(c.do("n3", onKeys("MGET", keys)...)) })
			clients.Go(func() { expectUniform(c.command("n1", service.Needs{}, onKeys("MGET", keys)...)) })
			clients.Go(func() {
				name := []string{"EXISTS", "TOUCH", "DEL", "UNLINK"}[round%4]
				if count := c.do("n3", onKeys(name, keys)...); count != "0" && count != "8" {
					t.Errorf("%s found %s of 8 keys", name, count)
				}
			})
			clients.Wait()
			expectUniform(c.do("n2", onKeys("MGET", keys)...))
		}
	})
}

func TestValidationNoticesEachChangeBetweenTheReads(t *testing.T) {
	t.Parallel()
	purge := func(c *txnCluster) {
		c.doLine("n2", "SET missing 1")
		c.doLine("n2", "DEL missing")
		c.Pass(90 * time.Second)
	}
	run := func(line string) func(*txnCluster) { return func(c *txnCluster) { c.doLine("n2", line) } }
	for name, test := range map[string]struct {
		key             string
		before, between func(*txnCluster)
		valid           bool
	}{
		"unchanged":       {"k", run("SET k 1"), run("SET other 1"), true},
		"still missing":   {"missing", run("PING"), run("SET other 1"), true},
		"same value":      {"k", run("SET k 1"), run("SET k 1"), false},
		"claimed before":  {"k", run("MSET k 1 j 1"), run("PING"), false},
		"claimed between": {"k", run("SET k 1"), run("MSET k 2 j 2"), false},
		"expired":         {"k", run("SET k 1 PX 500"), func(c *txnCluster) { c.Pass(time.Second) }, false},
		"purged":          {"missing", run("PING"), purge, false},
		"flushed": {"missing", purge, func(c *txnCluster) {
			c.doLine("n2", "SET missing 1")
			must(c.t, c.Node("n2").Flush(c.t.Context(), 0))
		}, false},
	} {
		txnRounds(t, name, Options{}, func(t *testing.T, c *txnCluster) {
			test.before(c)
			if valid := c.validatesAround(test.key, func() { test.between(c) }); valid != test.valid {
				t.Errorf("valid: %t, want %t", valid, test.valid)
			}
		})
	}
}

// validatesAround reports whether a read of a key is still valid after a change.
func (c *txnCluster) validatesAround(key string, change func()) bool {
	layer := c.process("n1").layer
	ops := []kv.Op{opkind.NewRead([]byte(key), true)}
	replies := layer.ReadStored(c.t.Context(), ops)
	change()
	return layer.ValidateReads(c.t.Context(), ops, replies)
}

func TestCommandsOnSeveralKeysInAFullCache(t *testing.T) {
	t.Parallel()
	opts := fullStores
	opts.Eviction = map[string]string{"": "allkeys-lru"}
	txnRounds(t, "", opts, func(t *testing.T, c *txnCluster) {
		valid := c.validatesAround("evicted", func() {
			c.expect("OK", "n2", "SET", "evicted", "1")
			for keys := range slices.Chunk(numberedKeys(1000), 10) {
				c.expect("OK", "n2", msetAll(keys, strings.Repeat("v", 4000))...)
			}
		})
		c.expect("0", "n1", "EXISTS", "evicted")
		if valid {
			t.Error("a key that was written and evicted counts as unchanged")
		}
	})
}

func TestCommandsOnSeveralKeysThatNeedNoExecutor(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(_ *testing.T, c *txnCluster) {
		c.noTakeovers.Store(true)
		c.command("n1", service.Needs{Write: kv.All}, "MSET", "a", "1", "b", "2")
		c.expect("[1 nil 2]", "n2", "MGET", "a", "missing", "b")
		c.expect("3", "n2", "EXISTS", "a", "a", "b", "missing")
		c.expect("8193", "n2", onKeys("EXISTS", slices.Repeat([]string{"a"}, 8193))...)
	})
}

func TestPipelineOfCommandsOnSeveralKeysKeepsItsOrder(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		c.Kill("n3")
		c.accept("n1", pushes("list", 0, 20)...)
		var commands [][]string
		for line := range strings.SplitSeq("MSET a 1 b 1;MSET a 1 b 1 c;MSET b 2 b 3;MGET a b list;EXISTS a list c;DEL a a list;DEL a b;MGET a b", ";") {
			commands = append(commands, strings.Fields(line))
		}
		conn := c.dial("n1")
		defer conn.close()
		want := []string{"OK", "-ERR wrong number of arguments for 'mset' command", "OK", "[1 3 nil]", "2", "2", "1", "[nil nil]"}
		if got := conn.pipeline(commands...); !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

// manyKeysForOneCommand is more than a batch, a part of a read, or a command on a lossy store may have.
const manyKeysForOneCommand = 8200

func TestLargeMSETIsAtomic(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		watched := c.farAndNear("watched", 2)
		keys := slices.Concat(watched[:1], numberedKeys(manyKeysForOneCommand), watched[1:])
		var writing sync.WaitGroup
		defer writing.Wait()
		writing.Go(func() { c.expect("OK", "n1", msetAll(keys, "v")...) })
		began := time.Now()
		reply := "[nil nil]"
		for reply == "[nil nil]" && time.Since(began) < 2*c.opts.Timeout {
			c.Pass(time.Millisecond)
			reply = c.do("n2", onKeys("MGET", watched)...)
		}
		if reply != "[v v]" {
			t.Errorf("the first and the last key are %s", reply)
		}
	})
}

func TestLargeMGETIsAtomic(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{Replicas: 1}, func(t *testing.T, c *txnCluster) {
		written := c.farAndNear(c.tagRunBy("n2"), 2)
		keys := slices.Concat(written[:1], numberedKeys(manyKeysForOneCommand), written[1:])
		writer := c.newClients(nil, farDelay/10)
		defer writer.stop()
		generation := 0
		writer.repeat(0, func(*rand.Rand, string) {
			generation++
			c.accept("n2", msetAll(written, strconv.Itoa(generation))...)
		})
		c.Pass(farDelay)
		reply := c.do("n1", onKeys("MGET", keys)...)
		if values := elements(reply); len(values) != len(keys) || values[0] != values[len(keys)-1] {
			t.Errorf("MGET returns %.100s ... %s", reply, values[len(values)-1])
		}
	})
}

func TestOnlyADeletionTooLargeForATransactionRunsPerKey(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		c.memory.Store(4 << 20)
		keys := numberedKeys(50)
		mset := msetAll(keys, strings.Repeat("v", 100_000))
		if reply := c.do("n1", mset...); !hasCode(reply, "ERR") || !strings.Contains(reply, "memory") {
			t.Errorf("MSET returns %s, want an error that names the memory", reply)
		}
		c.expect("0", "n3", onKeys("EXISTS", keys)...)

		c.setEach("n1", mset[1:]...)
		c.expect("50", "n2", onKeys("DEL", keys)...)
		c.expect("0", "n3", onKeys("EXISTS", keys)...)
	})
}

func TestMSETTooLargeForATransactionRunsPerKeyOnALossyStore(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{lossy: true}, func(_ *testing.T, c *txnCluster) {
		c.memory.Store(4 << 20)
		keys := numberedKeys(50)
		c.expect("OK", "n1", msetAll(keys, strings.Repeat("v", 100_000))...)
		c.expect("50", "n2", onKeys("EXISTS", keys)...)
	})
}

func TestFullStoreRefusesAWholeMSETAndAcceptsDeletes(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", fullStores, func(t *testing.T, c *txnCluster) {
		keys := numberedKeys(2000)
		keys = keys[:c.untilFull(func(n int) []string { return []string{"SET", keys[n], strings.Repeat("v", 2000)} })]
		if reply := c.do("n1", "MSET", keys[0], "short", "new", strings.Repeat("v", 32<<10)); !hasCode(reply, "OOM") {
			t.Errorf("MSET on a full store: %s", reply)
		}
		c.expect("2000", "n2", "STRLEN", keys[0])
		c.expect("2", "n2", "UNLINK", keys[0], keys[1], "missing")
		c.expect(strconv.Itoa(len(keys)-2), "n3", onKeys("DEL", keys)...)
		c.awaitAccepted(msetAll(keys[:20], pad("v"))...)
	})
}

func TestCommandsOnSeveralKeysHaveTheirEventsOnce(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(_ *testing.T, c *txnCluster) {
		f := c.subscribe("n1", "EAnm", allEvents)
		for _, line := range []string{"MGET a b", "MSET a 1 b 1", "MGET a c", "DEL a c"} {
			c.doLine("n2", line)
		}
		f.expect(time.Second, "keymiss a", "keymiss b", "new a", "set a", "new b", "set b", "keymiss c", "del a")
	})
}

// A store that has no space even for a tombstone refuses its keys. The reply must not suggest that nothing was deleted.
func TestDeleteThatFullStoresApplyInPartSaysSo(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{Replicas: 1}, func(t *testing.T, c *txnCluster) {
		del := []string{"DEL"}
		for i := range 30 {
			del = append(del, fmt.Sprint("k", i))
			c.expect("OK", "n1", "SET", fmt.Sprint("k", i), "v")
		}
		c.FailStore("n2", kv.ErrFull)
		defer c.FailStore("n2", nil)
		if reply := c.do("n1", del...); !changedSomeKeys(reply) {
			t.Errorf("DEL returns %s", reply)
		}
	})
}
