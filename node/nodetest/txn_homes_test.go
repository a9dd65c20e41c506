package nodetest

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn"
)

// brief makes journal 0 give keys back almost at once, so that they keep changing journals.
const brief = 4 * time.Millisecond

func (c *txnCluster) home(key string) claim.Journal {
	return c.process(c.Live()[0]).layer.Home(txn.GroupOf(0, []byte(key)))
}

// tags returns hash tags whose homes differ from each other and from journal 0.
func (c *txnCluster) tags(n int) (tags []string) {
	c.t.Helper()
	homes := []claim.Journal{0}
	for i := 0; len(tags) < n; i++ {
		if tag := fmt.Sprintf("{t%d}", i); !slices.Contains(homes, c.home(tag)) {
			tags, homes = append(tags, tag), append(homes, c.home(tag))
		} else if i > 1000 {
			c.t.Fatalf("the only homes are %v", homes)
		}
	}
	return tags
}

// total adds a figure up over the live nodes.
func (c *txnCluster) total(figure func(txn.Stats) int64) (sum int64) {
	for _, name := range c.Live() {
		sum += figure(c.process(name).layer.Stats())
	}
	return sum
}

func (c *txnCluster) moves() int64 { return c.total(func(s txn.Stats) int64 { return s.Moves }) }

func (c *txnCluster) handoffs() int64 { return c.total(func(s txn.Stats) int64 { return s.Handoffs }) }

func (c *txnCluster) expectHandoffs() {
	c.t.Helper()
	if c.handoffs() == 0 || c.moves() == 0 {
		c.t.Errorf("the load caused %d handoffs and %d moves", c.handoffs(), c.moves())
	}
}

// holder returns the journal that has claimed a key.
func (c *txnCluster) holder(key string) (j claim.Journal, claimed bool) {
	r := c.process(c.Live()[0]).Substrate.DoAll(c.t.Context(), []kv.Op{{Verb: kv.Get, Entry: kv.Entry{Key: []byte(key)}}})[0]
	found, claimed := claim.Parse(&r.Entry)
	return claim.Marked(found.ID.Number), claimed
}

func (c *txnCluster) expectHolder(key string, want claim.Journal) {
	c.t.Helper()
	if got, claimed := c.holder(key); !claimed || got != want {
		c.t.Fatalf("%s: claimed is %t, by journal %d; want journal %d", key, claimed, got, want)
	}
}

// incrAll adds 1 to each key in one script, and returns their values.
func incrAll(keys ...string) []string {
	const script = `local all = {} for i, key in ipairs(KEYS) do all[i] = redis.call('INCR', key) end return all`
	return append([]string{"EVAL", script, strconv.Itoa(len(keys))}, keys...)
}

func TestEachNodeRunsItsShareOfTaggedTransactions(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{Nodes: five, Partitions: 64}, func(t *testing.T, c *txnCluster) {
		const tags = 400
		for i := range tags {
			c.expect("[1 1]", five[i%5], incrAll(fmt.Sprintf("{%d}a", i), fmt.Sprintf("b{%d}", i))...)
		}
		for _, name := range five {
			if s := c.process(name).layer.Stats(); len(s.Journals) != 1 || s.Requests > tags*13/10/5 {
				t.Errorf("%s runs the journals %v, and has run %d of %d transactions", name, s.Journals, s.Requests, tags)
			}
		}
		if c.moves()+c.handoffs() != 0 {
			t.Errorf("there were %d moves and %d handoffs", c.moves(), c.handoffs())
		}
	})
}

func TestDatabasesHaveDifferentExecutors(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		conn := c.dial("n1")
		defer conn.close()
		for db := range three {
			if got := conn.pipeline([]string{"SELECT", strconv.Itoa(db)}, incrAll("a", "b"))[1]; got != "[1 1]" {
				t.Fatalf("database %d: %s", db, got)
			}
		}
		for _, name := range three {
			if s := c.process(name).layer.Stats(); s.Commits == 0 {
				t.Errorf("%s has committed nothing", name)
			}
		}
		if got := conn.pipeline([]string{"MOVE", "a", "5"}, []string{"COPY", "b", "c", "DB", "1"}, []string{"SELECT", "1"}, []string{"GET", "c"}); array(got...) != "[1 1 OK 1]" {
			t.Errorf("across databases: %s", got)
		}
	})
}

func TestKeysReturnHomeAfterTransactionsAcrossHomes(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		tags := c.tags(2)
		a, b, n := tags[0]+"a", tags[1]+"b", 0
		run := func(across bool) {
			for range 30 {
				c.Pass(100 * time.Millisecond)
				n++
				if across {
					c.accept(three[n%3], incrAll(b, a)...)
					n++
				}
				c.expect(fmt.Sprintf("[%d 1]", n), three[n%3], incrAll(a, fmt.Sprint(tags[0], n))...)
			}
		}
		run(false)
		c.expectHolder(a, c.home(a))
		run(true)
		c.expectHolder(a, 0)
		if got := c.handoffs(); got > 3 { // it returns once before that is known
			t.Errorf("%d handoffs, although the key should stay at journal 0 while it is shared", got)
		}
		run(false)
		c.expectHolder(a, c.home(a))
	})
}

// The script declares one key and computes the others, each of which is hot at its own home.
func TestTransactionAcrossBusyHomesDoesNotStarve(t *testing.T) {
	t.Parallel()
	for name, longEvery := range map[string]int64{"short": 0, "long": 1} {
		txnRounds(t, name, Options{Nodes: five, Partitions: 64, retain: brief}, func(t *testing.T, c *txnCluster) {
			tags := c.tags(4)
			c.Network().TransitAll(Transit{Delay: 2 * time.Millisecond})
			busy := c.newClients(nil, time.Millisecond)
			defer busy.stop()
			var commands [][]string
			for i, tag := range tags {
				commands = append(commands, []string{"INCR", tag + "hot"})
				busy.start(busy.dice(i), func(context.Context) { c.do(five[i], incrAll(tag+"hot", tag+"other")...) })
			}
			c.Pass(200 * time.Millisecond)
			c.longEvery.Store(longEvery)
			conn := c.dial("n5")
			defer conn.close()
			const rounds = 3
			for range rounds {
				if got := conn.script(commands...); failed(got) {
					t.Fatal(got)
				}
				c.Pass(100 * time.Millisecond)
			}
			busy.stop()
			for _, tag := range tags {
				other, _ := strconv.Atoi(c.do("n1", "GET", tag+"other"))
				c.expect(strconv.Itoa(other+rounds), "n1", "GET", tag+"hot")
			}
		})
	}
}

func TestFailedExecutorPausesOnlyItsOwnJournals(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{Nodes: five, Partitions: 64}, func(t *testing.T, c *txnCluster) {
		tags := c.tags(4)
		for _, tag := range tags {
			for _, name := range five {
				c.accept(name, incrAll(tag+"a", tag+"b")...)
			}
		}
		victim := c.executorOf(c.home(tags[0]))
		through := c.others(victim)[0]
		healthy := map[string][]string{} // keys that have no replica on the victim either
		for _, tag := range tags[1:] {
			for i := 0; len(healthy[tag]) < 2; i++ {
				if key := fmt.Sprint(tag, i); !slices.Contains(c.process(through).Substrate.Replicas([]byte(key)), victim) {
					healthy[tag] = append(healthy[tag], key)
				}
			}
		}
		c.Pause(victim)
		began := time.Now()
		var stuck []<-chan string
		for _, name := range c.others(victim) {
			stuck = append(stuck, c.start(func() string { return c.do(name, incrAll(tags[0]+"a", tags[0]+"b")...) }))
		}
		for time.Since(began) < 2*time.Second { // of simulated time, until well after the takeover
			for tag, keys := range healthy {
				sent := time.Now()
				c.accept(through, incrAll(keys...)...)
				if time.Since(sent) > 250*time.Millisecond {
					t.Fatalf("%s took %v, %v after another journal's executor stopped", tag, time.Since(sent), sent.Sub(began))
				}
			}
			c.Pass(50 * time.Millisecond)
		}
		for _, reply := range stuck {
			if got := <-reply; failed(got) {
				t.Errorf("at the failed executor's journal: %s", got)
			}
		}
		c.Resume(victim)
	})
}

func TestJoiningNodeTakesOverGroups(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{Partitions: 64}, func(t *testing.T, c *txnCluster) {
		const queues, length = 24, 8
		queue := func(i int) string { return fmt.Sprintf("{q%d}", i) }
		for i := range queues {
			c.expect(strconv.Itoa(length), "n1", pushes(queue(i), 0, length)...)
		}
		c.Join("n4")
		c.AwaitSettled()
		for n := range length / 2 {
			for i := range queues {
				c.expect(strconv.Itoa(n), "n2", "LMOVE", queue(i), queue(i)+"taken", "LEFT", "RIGHT")
			}
			c.Pass(300 * time.Millisecond)
		}
		c.Pass(15 * time.Second)
		for i := range queues {
			c.expect(strconv.Itoa(length/2), "n3", "LMOVE", queue(i), queue(i)+"taken", "LEFT", "RIGHT")
			c.expect(numbers(length/2+1, length), "n4", "LRANGE", queue(i), "0", "-1")
		}
		if s := c.process("n4").layer.Stats(); s.Commits == 0 {
			t.Errorf("the new node runs the journals %v, and has committed nothing", s.Journals)
		}
		c.expect("OK", "n1", "FLUSHALL")
		c.awaitNoPages()
	})
}

func TestCountCoversAllJournals(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(_ *testing.T, c *txnCluster) {
		for i, tag := range append(c.tags(2), "") {
			c.expect("1", "n1", "RPUSH", tag+"from", "v")
			c.expect("v", "n1", "RPOPLPUSH", tag+"from", tag+"to") // leaves a claim on a missing key
			c.expect(strconv.Itoa(i+1), "n2", "DBSIZE")
		}
	})
}

func TestCollectionsOfAllJournalsFillAndLeaveAStore(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{MaxMemory: storeBytes, Partitions: 6}, func(t *testing.T, c *txnCluster) {
		const step = 20
		lists := append(c.tags(1), "untagged")
		pushed := step * c.untilFull(func(n int) []string { return pushes(lists[n%2], n/2*step, (n/2+1)*step) })
		if pushed*elementBytes < storeBytes/2 {
			t.Errorf("only %d elements fitted", pushed)
		}
		for _, list := range lists {
			for i := range 3 { // this takes it home
				c.expect(strconv.Itoa(i), "n2", "LPOP", list)
				c.Pass(600 * time.Millisecond)
			}
			c.expect("1", "n3", "DEL", list)
		}
		c.awaitNoPages()
		c.awaitAccepted(pushes(lists[0], 0, step)...)
	})
}

func TestCacheEvictsCollectionsOfAllJournals(t *testing.T) {
	t.Parallel()
	opts := Options{MaxMemory: storeBytes, Eviction: map[string]string{"": "allkeys-lru"}, Partitions: 6}
	txnRounds(t, "", opts, func(_ *testing.T, c *txnCluster) {
		const collections, steps, step = 25, 4, 40 // twice the capacity
		tag := c.tags(1)[0]
		key := func(i int) string { return fmt.Sprint(tag, i) }
		for i := range collections {
			for n := range steps {
				c.accept(three[i%3], pushes(key(i), n*step, (n+1)*step)...)
			}
			c.Pass(300 * time.Millisecond)
		}
		c.expect("0", "n1", "EXISTS", key(0), key(1))
		c.expect(numbers(0, steps*step), "n1", "LRANGE", key(collections-1), "0", "-1")
	})
}

func TestPipelineOnOneTagIsOneRequestAtItsHome(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		tag := c.tags(1)[0]
		conn := c.dial("n1")
		defer conn.close()
		replies := conn.pipeline(slices.Repeat([][]string{incrAll(tag+"a", tag+"b")}, 50)...)
		if got := strings.Join(replies[48:], ""); got != "[49 49][50 50]" {
			t.Errorf("the last replies are %s", got)
		}
		c.expectHolder(tag+"a", c.home(tag))
		if commits := c.total(func(s txn.Stats) int64 { return s.Commits }); commits > 5 {
			t.Errorf("it took %d commits", commits)
		}
	})
}

func TestUndeliveredReplyLeavesAJournalThatIsNoLongerUsed(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		tag := c.tags(1)[0]
		c.accept("n1", incrAll(tag+"a", tag+"b")...)
		journal := c.home(tag)
		executor := c.executorOf(journal)
		origin := c.others(executor)[0]
		c.expect("OK", executor, "SET", tag+"large", strings.Repeat("x", 20<<10))
		c.Pass(3 * time.Second) // until the journal is idle
		c.trap.arm(txn.StepCommit, 0, func(string) { c.Kill(origin) })
		conn := c.dial(origin)
		defer conn.close()
		conn.multi([]string{"GETDEL", tag + "large"}, []string{"DEL", tag + "a"})
		c.awaitVictim()
		c.Restart(origin)
		c.AwaitSettled()
		for _, name := range three[1:] { // a single member has only journal 0
			must(t, c.Leave(t.Context(), name))
			c.AwaitSettled()
		}
		c.awaitNoPages()
	})
}
