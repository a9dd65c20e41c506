package nodetest

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// These tests run commands on many keys while other clients keep writing those keys.

// busyWriters is the number of those clients. Writer w has the keys whose index is w modulo busyStride, so only the
// wide commands write the remaining keys.
const (
	busyWriters = 8
	busyStride  = busyWriters + 1
)

// clientTimeout is how long go-redis waits for a reply by default.
const clientTimeout = 3 * time.Second

// busyKeys is many keys with their writers.
type busyKeys struct {
	*txnCluster
	keys []string
	// skewed sends half of each writer's writes to one key.
	skewed bool
	// padding lengthens the values of the wide commands.
	padding string

	mu sync.Mutex // guards written
	// written has the index of the key of each write, by writer.
	written [busyWriters][]int
}

// startWriters runs the writers until stop is called.
func (b *busyKeys) startWriters() (stop func()) {
	var stopped atomic.Bool
	var writers sync.WaitGroup
	for w := range busyWriters {
		conn := b.dial(b.through(w))
		dice := rand.New(rand.NewPCG(b.Seed(), uint64(w)))
		writers.Go(func() {
			defer conn.close()
			for !stopped.Load() {
				b.write(conn, w, dice)
				time.Sleep(within(dice, 10*time.Millisecond))
			}
		})
	}
	b.Pass(50 * time.Millisecond)
	return func() {
		stopped.Store(true)
		writers.Wait()
	}
}

func (b *busyKeys) through(client int) string {
	live := b.Live()
	return live[client%len(live)]
}

// write makes a writer's next write. Writer 0 uses small transactions, and writer 1 also reads.
func (b *busyKeys) write(conn *redisConn, w int, dice *rand.Rand) {
	index := w + busyStride*dice.IntN(len(b.keys)/busyStride)
	if b.skewed && dice.IntN(2) == 0 {
		index = w
	}
	b.mu.Lock()
	value := fmt.Sprint("w", len(b.written[w]))
	b.written[w] = append(b.written[w], index)
	b.mu.Unlock()

	key := b.keys[index]
	commands := [][]string{{"SET", key, value}}
	switch w {
	case 0:
		commands = [][]string{{"MSET", key, value, "side", value}}
	case 1:
		commands = append(commands, []string{"GET", key})
	}
	began := time.Now()
	replies := conn.pipeline(commands...)
	if took := time.Since(began); slices.ContainsFunc(replies, failed) || took > clientTimeout {
		b.t.Errorf("%q got %.200q after %v", commands, replies, took)
	}
}

// checkSnapshot checks that the values of all keys are those of one wide write, followed by consecutive writes of
// each writer.
func (b *busyKeys) checkSnapshot(values []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	numbers := slices.Repeat([]int{-1}, len(values))
	var seen [busyWriters][]int
	for i, value := range values {
		if digits, ok := strings.CutPrefix(value, "w"); ok {
			numbers[i], _ = strconv.Atoi(digits)
			seen[i%busyStride] = append(seen[i%busyStride], numbers[i])
		} else if value != values[busyWriters] {
			b.t.Errorf("one read has seen the wide writes %q and %q", value, values[busyWriters])
			return
		}
	}
	for w, own := range seen {
		if len(own) == 0 {
			continue
		}
		first := slices.Min(own)
		last := slices.Max(own)
		for n := first; n < last; n++ {
			if numbers[b.written[w][n]] < n {
				b.t.Errorf("one read has seen the writes %d and %d of writer %d, but not write %d", first, last, w, n)
				return
			}
		}
	}
}

// swapAll returns the values of its keys, and gives them all a new one.
const swapAll = "local old = {} for i, key in ipairs(KEYS) do old[i] = redis.call('GETSET', key, ARGV[1]) end return old"

// run runs a wide command as a client with a unique number, and checks its reply.
func (b *busyKeys) run(client int, name string) {
	conn := b.dial(b.through(client))
	defer conn.close()
	value := fmt.Sprint("all", client, b.padding)
	var reply string
	switch name {
	case "MSET", "MSETNX":
		reply = conn.pipeline(onKeys(name, msetAll(b.keys, value)[1:]))[0]
	case "MULTI":
		reply = conn.multi(onKeys("MGET", b.keys), []string{"INCR", "audits"})
	case "EVAL":
		reply = conn.pipeline(slices.Concat([]string{name, swapAll, strconv.Itoa(len(b.keys))}, b.keys, []string{value}))[0]
	default:
		reply = conn.pipeline(onKeys(name, b.keys))[0]
	}
	switch {
	case failed(reply):
		b.t.Errorf("%s: %.200s", name, reply)
	case name == "MGET", name == "MULTI", name == "EVAL":
		b.checkSnapshot(leaves(reply)[:len(b.keys)])
	}
}

// expectRepeats runs commands one by one, and checks how often each starts again. Those that do not know their keys
// in advance get one more attempt.
func (b *busyKeys) expectRepeats(most int64, names ...string) {
	for i, name := range names {
		before := b.repeats.Load()
		b.run(i, name)
		limit := most
		if name == "MULTI" || name == "EVAL" || name == "MSETNX" {
			limit++
		}
		if repeats := b.repeats.Load() - before; repeats > limit {
			b.t.Errorf("%s started again %d times, want at most %d", name, repeats, limit)
		}
	}
}

// tag spreads the keys over hash tags.
func (b *busyKeys) tag(tags []string) {
	for i := range b.keys {
		b.keys[i] = tags[i%len(tags)] + b.keys[i]
	}
}

// newBusyKeys returns missing keys on a network whose delay lets writes fall into each step of a command.
func newBusyKeys(c *txnCluster, count int) *busyKeys {
	c.someExecutor()
	c.Network().TransitAll(Transit{Delay: 2 * time.Millisecond})
	return &busyKeys{txnCluster: c, keys: numberedKeys(count)}
}

func TestWideCommandsNeedFewAttemptsOnBusyKeys(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		replicas int
		prepare  func(*busyKeys)
		commands string
		repeats  int64
	}{
		"all commands":  {commands: "MSETNX MGET MSET EXISTS EVAL MULTI DEL TOUCH UNLINK MGET"},
		"read in MULTI": {commands: "MULTI"},
		"one replica":   {replicas: 1},
		"skewed":        {prepare: func(b *busyKeys) { b.skewed = true }},
		"larger values": {prepare: func(b *busyKeys) { b.padding = strings.Repeat(".", 4000) }},
		"slow links":    {prepare: func(b *busyKeys) { b.Network().TransitAll(Transit{Delay: 15 * time.Millisecond}) }},
		"several tags":  {prepare: func(b *busyKeys) { b.tag(b.tags(2)) }, repeats: 1},
		"one tag":       {prepare: func(b *busyKeys) { b.tag(b.tags(1)) }, repeats: 2},
		"member down": {prepare: func(b *busyKeys) {
			b.Kill(b.through(slices.Index(b.Live(), b.executor()) + 1))
		}},
	} {
		txnRounds(t, name, Options{Replicas: test.replicas}, func(_ *testing.T, c *txnCluster) {
			b := newBusyKeys(c, wideKeys)
			if test.prepare != nil {
				test.prepare(b)
			}
			stop := b.startWriters()
			b.expectRepeats(test.repeats, strings.Fields(cmp.Or(test.commands, "MGET MSET EVAL MGET"))...)
			stop()
			c.awaitNoClaims()
			c.awaitFreeMemory()
		})
	}
}

func TestWideCommandsOnTheSameKeysTakeTurns(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		b := newBusyKeys(c, wideKeys)
		defer b.startWriters()()
		var clients sync.WaitGroup
		for i, name := range strings.Fields("MGET MSET MULTI DEL MGET EVAL MSET MGET") {
			clients.Go(func() { b.run(i, name) })
		}
		clients.Wait()
		if repeats := c.repeats.Load(); repeats > 6 {
			t.Errorf("the commands started again %d times, want at most three times each for MULTI and EVAL", repeats)
		}
	})
}

// Together they take longer than the timeout of one.
func TestWideCommandsGetTimeToWaitForEachOther(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(_ *testing.T, c *txnCluster) {
		b := newBusyKeys(c, wideKeys)
		c.Network().TransitAll(Transit{Delay: 15 * time.Millisecond})
		defer b.startWriters()()
		var clients sync.WaitGroup
		for i := range 16 {
			clients.Go(func() { b.run(i, "MGET") })
		}
		clients.Wait()
	})
}

func TestWideCommandsWithinABatchNeedFewAttempts(t *testing.T) {
	t.Parallel()
	for _, tags := range []int{0, 2} {
		txnRounds(t, fmt.Sprint(tags, " tags"), Options{}, func(t *testing.T, c *txnCluster) {
			b := newBusyKeys(c, 900)
			b.tag(append(c.tags(tags), ""))
			defer b.startWriters()()
			retries := func() int64 { return c.process(c.executor()).layer.Stats().Retries + c.repeats.Load() }
			for i, name := range []string{"MGET", "MSET", "MGET"} {
				before := retries()
				b.run(i, name)
				if count := retries() - before; count > 12 {
					t.Errorf("the executor started again %d times during %s", count, name)
				}
			}
		})
	}
}

// expireInOrder makes one key expire in each millisecond.
const expireInOrder = "for i, key in ipairs(KEYS) do redis.call('SET', key, 'v', 'PX', i) end return 1"

func TestWideCommandsNeedFewAttemptsOnExpiringKeys(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"MGET", "MSET", "EVAL"} {
		txnRounds(t, name, Options{}, func(t *testing.T, c *txnCluster) {
			keys := newBusyKeys(c, 1500).keys
			count := strconv.Itoa(len(keys))
			c.expect("1", "n1", slices.Concat([]string{"EVAL", expireInOrder, count}, keys)...)
			commands := map[string][]string{
				"MGET": onKeys(name, keys),
				"MSET": msetAll(keys, "new"),
				"EVAL": slices.Concat([]string{name, swapAll, count}, keys, []string{"new"}),
			}
			got := strings.Join(slices.Compact(leaves(c.do("n2", commands[name]...))), " ")
			if repeats := c.repeats.Load(); got != "OK" && got != "nil v" || repeats > 1 {
				t.Errorf("got %.200q after %d repetitions", got, repeats)
			}
		})
	}
}

// The run has seen a key that has expired since, so a reader that misses that key must see the run's writes.
func TestWideRunTakesEffectBeforeItsKeyExpires(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		_, others := c.someExecutor()
		c.setEach(others[1], "k1", "old")
		long := c.startGated(others[0], "first delete "+strings.Join(numberedKeys(200), " "))
		c.atGate(func() {
			c.Pass(time.Second) // The next attempt may take twice as long.
			c.expect("OK", others[1], "SET", "first", "brief", "PX", "500")
		})
		var read <-chan string
		c.atGate(func() {
			c.Pass(600 * time.Millisecond)
			c.expect("nil", others[1], "GET", "first")
			read = c.start(func() string { return c.do(others[1], "GET", "k1") })
			c.Pass(100 * time.Millisecond)
		})
		if got, seen := <-long, <-read; got != "brief " || seen != "nil" {
			t.Errorf("the transaction returned %q, and the reader %q", got, seen)
		}
	})
}

func TestWideRunMayUseOtherKeysThanItHasFrozen(t *testing.T) {
	t.Parallel()
	for _, target := range []string{"unread", "k1"} {
		txnRounds(t, target, Options{}, func(t *testing.T, c *txnCluster) {
			const script = readMany + "return redis.call('INCR', redis.call('GET', 'pointer'))"
			_, others := c.someExecutor()
			c.setEach(others[0], "pointer", "expected", target, "10")
			c.whileFrozen.Store(new(func() { c.do(others[1], "SET", "pointer", target, "EX", "4") }))
			c.expect("11", others[0], "EVAL", script, "2", "x", "y")
			c.expect("[nil 11]", others[1], "MGET", "expected", target)
			if repeats := c.repeats.Load(); repeats != 1 {
				t.Errorf("the script started again %d times, want 1", repeats)
			}
		})
	}
}

// The node that takes over as a key's coordinator knows nothing of its diversion.
func TestWideRunNoticesWritesThatBypassItsLocks(t *testing.T) {
	t.Parallel()
	for _, seconds := range []string{"4", "1000"} {
		txnRounds(t, "TTL "+seconds, Options{}, func(t *testing.T, c *txnCluster) {
			executor, others := c.someExecutor()
			keys := numberedKeys(wideKeys)
			c.expect("OK", executor, "SET", keys[wideKeys-1], "old", "EX", seconds)
			var stored atomic.Int64
			var bypassing int64
			c.whileFrozen.Store(new(func() {
				c.Kill(others[0])
				for _, key := range keys[:50] {
					c.running.Go(func() {
						if c.do(executor, "SET", key, "new") == "OK" {
							stored.Add(1)
						}
					})
				}
				c.Pass(time.Second)
				bypassing = stored.Load()
			}))
			reply := c.do(executor, onKeys("DEL", keys)...)
			if deleted, _ := strconv.ParseInt(reply, 10, 64); bypassing == 0 || deleted < bypassing {
				t.Errorf("DEL returned %s after %d writes had bypassed its locks", reply, bypassing)
			}
		})
	}
}

// Per key, the command would have got a timeout for each part.
func TestDelayedWideCommandGetsMoreTime(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(_ *testing.T, c *txnCluster) {
		executor, _ := c.someExecutor()
		keys := numberedKeys(1100)
		delay := func() { time.Sleep(10 * time.Second) }
		c.whileFrozen.Store(&delay)
		c.expect("OK", executor, msetAll(keys, "v")...)
		c.expect("1100", executor, onKeys("EXISTS", keys)...)
	})
}
