package nodetest

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/service/watch/notify"
)

// eventFeed collects what a subscriber receives.
type eventFeed struct {
	c      *txnCluster
	mu     sync.Mutex
	events []string // each is the end of its channel, and its message
}

// subscribe sets the cluster's flags, and subscribes to a pattern at a node.
func (c *txnCluster) subscribe(name, flags, pattern string) *eventFeed {
	c.expect("OK", name, "CONFIG", "SET", "notify-keyspace-events", flags)
	f, conn := &eventFeed{c: c}, c.dial(name)
	conn.pipeline([]string{"PSUBSCRIBE", pattern})
	go func() {
		for message, err := conn.read(); err == nil; message, err = conn.read() {
			parts := elements(message)
			f.mu.Lock()
			f.events = append(f.events, parts[2][strings.IndexByte(parts[2], ':')+1:]+" "+parts[3])
			f.mu.Unlock()
		}
	}()
	c.t.Cleanup(conn.close)
	return f
}

// after returns the events since the last call, and those of the next while.
func (f *eventFeed) after(d time.Duration) (events []string) {
	f.c.Pass(d)
	f.mu.Lock()
	defer f.mu.Unlock()
	events, f.events = f.events, nil
	return events
}

func (f *eventFeed) expect(d time.Duration, want ...string) {
	f.c.t.Helper()
	if got := f.after(d); !slices.Equal(got, want) {
		f.c.t.Fatalf("got %d events %.80q, want %d %.80q", len(got), got[:min(len(got), 60)], len(want), want[:min(len(want), 60)])
	}
}

// expectOnce is expect in any order.
func (f *eventFeed) expectOnce(d time.Duration, want []string) {
	f.c.t.Helper()
	counts := map[string]int{}
	got := f.after(d)
	for _, event := range got {
		counts[event]++
	}
	for _, event := range want {
		if counts[event] != 1 || len(got) != len(want) {
			f.c.t.Fatalf("%d events, want %d; %.40q came %d times; the first are %.40q", len(got), len(want), event, counts[event], got[:min(len(got), 10)])
		}
	}
}

// setExpiring writes keys that expire together, and returns their events.
func (c *txnCluster) setExpiring(name, prefix string, count int, ttl time.Duration) (events []string) {
	at := c.Node(name).Now().Add(ttl).UnixMilli()
	ops := make([]kv.Op, count)
	for i := range ops {
		ops[i] = kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: fmt.Append(nil, prefix, i), Expires: at}}
		events = append(events, "expired "+string(ops[i].Key))
	}
	for part := range slices.Chunk(ops, 500) {
		for _, reply := range c.DoAll(c.t.Context(), name, part) {
			if reply.Err != nil {
				c.t.Fatal(reply.Err)
			}
		}
	}
	return events
}

const allEvents = "__keyevent@0__:*"

func TestEventsFollowWritesThroughAllNodes(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{Nodes: five}, func(t *testing.T, c *txnCluster) {
		feeds := []*eventFeed{c.subscribe("n1", "EAn", allEvents), c.subscribe("n4", "EAn", allEvents)}
		changes := c.subscribe("n2", "EAn", "__keyevent@*__:change")
		var want []string
		for i, step := range [][]string{
			{"SET a 1", "new a", "set a"}, {"INCR a", "incrby a"}, {"DEL a none", "del a"}, {"RPUSH l x", "new l", "rpush l"},
			{"RENAME l m", "new m", "rename_from l", "rename_to m"}, {"RPUSH m y", "rpush m"}, {"SET m v", "set m"}, {"DEL m", "del m"},
			{"EVAL redis.call('incr','k')redis.call('del','k') 1 k", "new k", "incrby k", "del k"},
			{"EVAL redis.call('set','p',1)redis.call('set','q',1) 1 p", "new p", "set p", "new q", "set q"},
			{"XGROUP CREATE s g $ MKSTREAM", "new s", "xgroup-create s"}, {"XREADGROUP GROUP g c BLOCK 10 STREAMS s >", "xgroup-createconsumer s"},
		} {
			c.do(five[i%len(five)], strings.Fields(step[0])...)
			want = append(want, step[1:]...)
		}
		for _, f := range feeds {
			f.expect(5*time.Second, want...)
		}
		changes.expect(0, "change l", "change m", "change m", "change s", "change s")
	})
}

func TestBlockedPopHasEventsIfItBeganBeforeTheSubscription(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		popped := c.block("n2", "BLMOVE", "from", "to", "LEFT", "RIGHT", "0")
		f := c.subscribe("n3", "EA", allEvents)
		c.expect("1", "n1", "LPUSH", "from", "job")
		if got := popped(); got != "job" {
			t.Fatalf("popped %q", got)
		}
		f.expectOnce(time.Second, []string{"lpush from", "rpush to", "lpop from", "del from"})
	})
}

func TestEventsOfBackgroundRunsAndLargeCollections(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(_ *testing.T, c *txnCluster) {
		f := c.subscribe("n1", "EAn", allEvents)
		c.longEvery.Store(1)
		c.expect("OK", "n2", "SET", "l", "v", "PX", "1")
		c.Pass(2 * time.Millisecond)
		c.accept("n3", pushes("l", 0, 20)...) // it outgrows its entry at once
		c.accept("n2", "LTRIM", "l", "1", "0")
		f.expect(time.Second, "new l", "set l", "expire l", "expired l", "new l", "rpush l", "ltrim l", "del l")
		mset, want := []string{"MSETNX"}, []string(nil)
		for i := range 1500 { // several messages
			key := fmt.Sprint("key", i)
			mset, want = append(mset, key, "v"), append(want, "new "+key, "set "+key)
		}
		c.expect("1", "n2", mset...)
		f.expect(time.Second, want...)
	})
}

func TestEachExpiryIsReportedOnceIfItsKeyIsRewritten(t *testing.T) {
	t.Parallel()
	const script = "redis.call('incr', KEYS[2]) return redis.call('set', KEYS[1], 'v', 'px', 30)"
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		f := c.subscribe("n1", "Ex", allEvents)
		const rounds = 12
		var want []string
		for key, write := range map[string]func(via, key string){
			"plain":  func(via, key string) { c.accept(via, "SET", key, "v", "PX", "30") },
			"update": func(via, key string) { c.accept(via, "SET", key, "v", "NX", "PX", "30") },
			"delete": func(via, key string) { c.accept(via, "DEL", key); c.accept(via, "PSETEX", key, "30", "v") },
			"script": func(via, key string) { c.accept(via, "EVAL", script, "2", key, "counter") },
			"claimed": func(via, key string) {
				c.accept(via, "EVAL", "redis.call('set', KEYS[2], 1) redis.call('get', KEYS[1])", "2", key, "counter")
				c.accept(via, "SET", key, "v", "PX", "30")
				c.accept(via, "RENAME", key, "other")
				c.accept(via, "RENAME", "other", key)
			},
		} {
			for i := range rounds {
				write(three[i%3], key)
				for c.do("n2", "EXISTS", key) == "1" {
					c.Pass(time.Millisecond)
				}
				c.Pass(time.Duration(i*i) * time.Millisecond) // before, during and after a reap
				want = append(want, "expired "+key)
			}
			f.expect(5*time.Second, want...)
			want = nil
		}
	})
}

func TestKeysThatDoNotExpireAreNotReported(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(_ *testing.T, c *txnCluster) {
		c.accept("n1", "SET", "early", "v", "PX", "10")
		c.Pass(time.Second)
		f := c.subscribe("n1", "Ex", allEvents)
		for key, then := range map[string][]string{
			"a": {"PERSIST", "a"}, "b": {"DEL", "b"}, "c": {"SET", "c", "v"}, "d": {"EXPIRE", "d", "3"}, "e": {"RENAME", "e", "f"}, "g": {"PEXPIRE", "g", "0"},
		} {
			c.accept("n2", "SET", key, "v", "PX", "900")
			c.accept("n3", then...)
		}
		c.accept("n2", "SET", "early", "v") // it expired before anybody listened
		conn := c.dial("n2")
		defer conn.close()
		conn.multi([]string{"SET", "m", "v"}, []string{"DEL", "m"})
		f.expect(2*time.Second, "expired f")
		f.expect(6*time.Second, "expired d")
		c.expect("3", "n1", "EXISTS", "a", "c", "early")
	})
}

func TestReleaseOfAClaimKeepsAnUnreportedExpiry(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		c.accept("n2", "SET", "q", "v", "PX", "5")
		c.Pass(time.Second)
		c.expect("nil", "n3", "BLPOP", "q", "0.01")
		c.awaitNoClaims()
		for i, name := range three {
			reap := c.Do(t.Context(), name, new(opkind.NewReap([]byte("q"))))
			if reap.Err != nil || (reap.Expired != 0) != (i == 0) {
				t.Errorf("reap %d: %+v", i, reap)
			}
		}
	})
}

func TestExpiryOfAKeyWithABlockedClient(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(_ *testing.T, c *txnCluster) {
		f := c.subscribe("n1", "Ex", allEvents)
		c.accept("n2", "SET", "q", "v", "PX", "5")
		c.Pass(6 * time.Millisecond)
		c.expect("nil", "n3", "BLPOP", "q", "0.01")
		f.expect(5*time.Second, "expired q")
		c.awaitNoClaims()
		c.accept("n2", "SET", "q", "v")
		f.expect(5 * time.Second)
	})
}

func TestMoreKeysExpireThanThereAreTimers(t *testing.T) {
	t.Parallel()
	txnScenario(t, Options{Nodes: []string{"n1"}}, func(_ *testing.T, c *txnCluster) {
		long := strings.Repeat("k", 1000)
		want := c.setExpiring("n1", long+"before", 1000, 5*time.Second) // only a scan finds these
		f := c.subscribe("n1", "Ex", allEvents)
		f.expectOnce(10*time.Second, append(want, c.setExpiring("n1", long, 9000, 5*time.Second)...))
	})
}

func TestExpiriesAreReportedOnceDuringChangesOfMembers(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]func(c *txnCluster){
		"healthy": func(*txnCluster) {},
		"kill":    func(c *txnCluster) { c.Kill("n2") },
		"pause":   func(c *txnCluster) { c.Pause("n2") },
		"restart": func(c *txnCluster) { c.Kill("n2"); c.Restart("n2") },
		"join":    func(c *txnCluster) { c.Join("n4") },
	} {
		txnRounds(t, name, Options{}, func(_ *testing.T, c *txnCluster) {
			f := c.subscribe("n1", "Ex", allEvents)
			want := c.setExpiring("n3", "key", 200, 8*time.Second)
			fault(c)
			f.expectOnce(20*time.Second, want)
			c.Resume("n2")
			f.expect(5 * time.Second)
		})
	}
}

func TestSilentSubscriberNodeDoesNotStallWrites(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{Nodes: five}, func(t *testing.T, c *txnCluster) {
		c.subscribe("n5", "E$", allEvents)
		f, key := c.subscribe("n1", "E$", allEvents), "k"
		for slices.Contains(c.process("n1").Substrate.Replicas([]byte(key)), "n5") {
			key += "k"
		}
		c.Pause("n5")
		began := time.Now() // simulated
		for range 100 {
			c.accept("n2", "SET", key, "v")
		}
		if took := time.Since(began); took > 2*time.Second {
			t.Errorf("100 writes took %v", took)
		}
		f.expect(0, slices.Repeat([]string{"set " + key}, 100)...)
		c.Resume("n5")
	})
}

func TestMembersFollowTheInterestInEvents(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		wanted := func(want notify.Flags, names ...string) {
			t.Helper()
			for _, name := range names {
				if got := c.process(name).Service.Notifications.Wanted(); got != want {
					t.Fatalf("%s wants %q, not %q", name, got, want)
				}
			}
		}
		c.expect("OK", "n1", "CONFIG", "SET", "notify-keyspace-events", "Eg")
		c.Pass(5 * time.Second)
		wanted(0, three...) // nobody subscribes
		f := c.subscribe("n1", "Eg", allEvents)
		c.expect("OK", "n2", "CONFIG", "SET", "notify-keyspace-events", "E$")
		c.accept("n3", "SET", "at-once", "v")
		c.Kill("n3")
		c.Restart("n3")
		c.Join("n4")
		c.AwaitSettled()
		c.accept("n3", "SET", "restarted", "v")
		c.accept("n4", "SET", "joined", "v")
		f.expect(15*time.Second, "set at-once", "set restarted", "set joined")
		wanted(notify.String, "n2", "n3", "n4")
		c.Kill("n1")
		c.Pass(15 * time.Second)
		wanted(0, "n2", "n3", "n4")
	})
}

func TestBulkLoadHasEvents(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		f := c.subscribe("n1", "EAn", allEvents)
		c.accept("n3", "SET", "a", "v")
		load := c.Node("n2").Load(t.Context(), func(failure node.Failure) { t.Error(failure.Err) })
		for _, record := range []node.Record{{Key: []byte("a"), Create: true}, {Key: []byte("b")}} {
			load.Add(record)
		}
		load.Close()
		f.expect(time.Second, "new a", "set a", "new b", "set b")
	})
}

func TestEvictionsAreReportedOnce(t *testing.T) {
	t.Parallel()
	for _, nodes := range [][]string{{"n1"}, three} {
		opts := Options{Nodes: nodes, MaxMemory: storeBytes, Eviction: map[string]string{"": "allkeys-lru"}, Partitions: 3}
		txnRounds(t, fmt.Sprint(len(nodes), "nodes"), opts, func(t *testing.T, c *txnCluster) {
			c.Pass(2 * time.Second)
			f, value := c.subscribe("n1", "Ee", allEvents), strings.Repeat("v", 4000)
			var keys, want []string
			write := func(args ...string) {
				keys = append(keys, args[1])
				c.accept(nodes[len(keys)%len(nodes)], args...)
			}
			for i := range 20 {
				write(pushes(fmt.Sprint("list", i), 0, 160)...)
			}
			for i := range 3 * storeBytes / 2 / len(value) {
				write("SET", fmt.Sprint("key", i), value)
			}
			c.Pass(5 * time.Second)
			for _, key := range keys {
				if c.do("n1", "EXISTS", key) == "0" {
					want = append(want, "evicted "+key)
				}
			}
			if len(want) < len(keys)/4 {
				t.Fatalf("only %d of %d keys were evicted", len(want), len(keys))
			}
			f.expectOnce(0, want)
		})
	}
}

func TestHashEndsWithItsLastField(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(_ *testing.T, c *txnCluster) {
		f := c.subscribe("n1", "EA", allEvents)
		for i := range 20 { // some are swept from the stores before they are reaped
			c.accept("n2", "HSETEX", "h", "PX", fmt.Sprint(500+i), "FIELDS", "1", "f", "v")
			f.expect(1049*time.Millisecond, "hset h", "hexpire h", "hexpired h", "del h")
		}
		c.accept("n2", "HSETEX", "h", "PX", "900", "FIELDS", "1", "f", "v")
		c.accept("n3", "PEXPIRE", "h", "100")
		f.expect(5*time.Second, "hset h", "hexpire h", "expire h", "expired h")
	})
}

// The client's node learns the results of a coordinator that has failed from the other replicas.
func TestEventsSurviveTheFailureOfACoordinator(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(_ *testing.T, c *txnCluster) {
		f, key := c.subscribe("n1", "EA", allEvents), "k"
		for c.process("n1").Substrate.Replicas([]byte(key))[0] != "n2" {
			key += "k"
		}
		for delay := time.Duration(0); delay < 5*time.Millisecond; delay += 250 * time.Microsecond {
			c.accept("n1", "SET", key, "1", "PX", "10")
			c.Pass(10 * time.Millisecond)
			pause := time.AfterFunc(delay, func() { c.Pause("n2") })
			c.expect("1", "n1", "INCR", key)
			c.Pass(time.Second)
			pause.Stop()
			c.Resume("n2")
			f.expectOnce(5*time.Second, []string{"set " + key, "expire " + key, "expired " + key, "incrby " + key})
		}
	})
}

func TestEventsSurviveTheFailureOfTheExecutor(t *testing.T) {
	t.Parallel()
	for _, delay := range []time.Duration{time.Millisecond, 4 * time.Millisecond, 7 * time.Millisecond, 10 * time.Millisecond} {
		txnRounds(t, delay.String(), Options{}, func(_ *testing.T, c *txnCluster) {
			executor, others := c.someExecutor()
			f := c.subscribe(others[0], "EA", allEvents)
			c.accept(others[1], "RPUSH", "l", "a", "b", "c")
			moved := c.start(func() string {
				conn := c.dial(others[1])
				defer conn.close()
				return conn.multi([]string{"LMOVE", "l", "m", "LEFT", "LEFT"}, []string{"INCR", "n"})
			})
			c.Pass(delay)
			c.Kill(executor)
			if got := <-moved; got != "[a 1]" {
				c.t.Fatalf("got %s", got)
			}
			f.expect(5*time.Second, "rpush l", "lpush m", "lpop l", "incrby n")
		})
	}
}

func TestEventsSurviveAPlannedRestart(t *testing.T) {
	t.Parallel()
	for name, forgetful := range map[string]bool{"disk": false, "memory": true} {
		txnRounds(t, name, Options{Forgetful: forgetful}, func(t *testing.T, c *txnCluster) {
			f := c.subscribe("n1", "E$", allEvents)
			c.Pass(5 * time.Second)
			c.Stop("n2")
			c.Network().RefuseDials("n1", "n2") // The subscriber's node is late to announce its interest.
			c.Restart("n2")
			var want []string
			for try := 0; len(want) < 20 && try < 30_000; try++ {
				if key := fmt.Sprint("key", try); c.do("n2", "SET", key, "v") == "OK" {
					want = append(want, "set "+key)
				}
				c.Pass(time.Millisecond)
			}
			c.Heal()
			if len(want) == 0 {
				t.Fatal("the restarted node accepted no write")
			}
			f.expect(5*time.Second, want...)
		})
	}
}
