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
)

// cachingClient is a RESP3 connection with tracking on, and the cache that an application would keep.
type cachingClient struct {
	c       *txnCluster
	conn    *redisConn
	replies chan string // closed with the connection

	mu       sync.Mutex        // guards what follows
	cache    map[string]string // replies by key
	filling  string            // the key that the next reply is for
	messages []string          // the keys of each invalidation, or "flush"
}

func (c *txnCluster) cachingClient(name, options string) *cachingClient {
	cc := &cachingClient{c: c, conn: c.dial(name), replies: make(chan string, 1), cache: map[string]string{}}
	c.running.Go(cc.receive)
	c.t.Cleanup(cc.conn.close)
	cc.do("HELLO 3")
	if got := cc.do("CLIENT TRACKING ON " + options); got != "OK" {
		c.t.Fatalf("CLIENT TRACKING: %q", got)
	}
	return cc
}

// receive applies replies and invalidations in the order in which they arrive.
func (cc *cachingClient) receive() {
	defer close(cc.replies)
	for {
		frame, err := cc.conn.read()
		keys, invalidates := strings.CutPrefix(frame, "[invalidate ")
		cc.mu.Lock()
		keys = strings.Trim(keys, "[]")
		switch {
		case err != nil, invalidates && keys == "nil":
			cc.messages = append(cc.messages, "flush")
			clear(cc.cache)
		case invalidates:
			cc.messages = append(cc.messages, keys)
			for key := range strings.FieldsSeq(keys) {
				delete(cc.cache, key)
			}
		case cc.filling != "" && !failed(frame):
			cc.cache[cc.filling] = frame
		}
		cc.mu.Unlock()
		if err != nil {
			return
		}
		if !invalidates {
			cc.replies <- frame
		}
	}
}

// do sends inline commands, which semicolons separate, and returns the last reply.
func (cc *cachingClient) do(lines string) (reply string) {
	go fmt.Fprint(cc.conn.conn, strings.ReplaceAll(lines+";", ";", "\r\n"))
	for range strings.Count(lines, ";") + 1 {
		reply = <-cc.replies
	}
	return reply
}

// fill caches the reply to a command on a key, unless the key is cached.
func (cc *cachingClient) fill(key, line string) {
	cc.mu.Lock()
	_, cached := cc.cache[key]
	cc.filling = key
	cc.mu.Unlock()
	if !cached {
		cc.do(line)
	}
}

// expectMessages checks what has arrived since the last call, once write-backs and repairs have had their time.
func (cc *cachingClient) expectMessages(after string, want ...string) {
	cc.c.t.Helper()
	cc.c.Pass(3 * time.Second)
	cc.mu.Lock()
	defer cc.mu.Unlock()
	if !slices.Equal(cc.messages, want) {
		cc.c.t.Errorf("after %s: got %q, want %q", after, cc.messages, want)
	}
	cc.messages = nil
}

func (c *txnCluster) doLine(name, line string) {
	c.t.Helper()
	if got := c.do(name, strings.Fields(line)...); failed(got) {
		c.t.Fatalf("%.60s: %s", line, got)
	}
}

func TestTrackingInvalidatesEachReadOnce(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		cc := c.cachingClient("n1", "")
		for _, step := range []struct{ key, prepare, read, change string }{
			{"plain", "SET plain 1", "GET plain", "SET plain 2"},
			{"same", "SET same 1", "STRLEN same", "SET same 1"},
			{"missing", "PING", "EXISTS missing", "HSET missing f v"},
			{"deleted", "SET deleted 1", "MGET other deleted", "DEL deleted"},
			{"ttl", "SET ttl 1", "PTTL ttl", "EXPIRE ttl 1000"},
			{"claimed", "MSETNX claimed 1 c2 1", "GET claimed", "RENAME c2 claimed"},
			{"s1", "SADD s1 a", "SINTER s1 s2", "SADD s1 b"},
			{"multi", "SET multi 1", "MULTI;PTTL multi;GET multi;EXEC", "INCR multi"},
			{"script", "SET script 1", `EVAL_RO "return redis.call('get', KEYS[1])" 1 script`, "APPEND script x"},
			{"piped", "SET piped 1", "MULTI;GET piped;GET p2;EXEC;MULTI;GET p3;GET p4;EXEC;SINTER p5 p6;SINTER p5 p6", "INCR piped"},
			{"large", "RPUSH large" + strings.Repeat(" "+strings.Repeat("x", 500), 200), "LINDEX large 100", "LSET large 100 y"},
		} {
			c.doLine("n2", step.prepare)
			cc.do(step.read)
			cc.expectMessages(step.read)
			c.doLine("n3", step.change)
			cc.expectMessages(step.change, step.key)
			c.doLine("n3", "DEL "+step.key)
			cc.expectMessages("a second change")
		}
		c.doLine("n2", "SET brief 1 PX 5000")
		cc.do("GET brief")
		cc.expectMessages("a read before the expiry")
		cc.expectMessages("the expiry", "brief")

		cc.do("SELECT 3;GET elsewhere")
		c.doLine("n2", "SET elsewhere 1")
		cc.expectMessages("a write in another database")
		c.doLine("n2", "MOVE elsewhere 3")
		cc.expectMessages("MOVE", "elsewhere")

		cc.do("GET plain;CLIENT TRACKING OFF")
		c.doLine("n2", "SET plain 3")
		cc.expectMessages("tracking was turned off")
		if !strings.Contains(c.do("n1", "INFO", "stats"), "tracking_total_keys:0") {
			t.Error("keys are still tracked")
		}
	})
}

func TestTrackingModes(t *testing.T) {
	t.Parallel()
	for _, mode := range []struct {
		options, commands string
		want              []string
	}{
		{"OPTIN", "GET a;CLIENT CACHING YES;GET b;GET c", []string{"b"}},
		{"OPTIN", "CLIENT CACHING YES;MULTI;GET a;GET b;EXEC;GET c", []string{"a", "b"}},
		{"OPTIN", "MULTI;GET a;CLIENT CACHING YES;GET b;EXEC;GET c", []string{"a", "b"}},
		{"OPTOUT", "GET a;CLIENT CACHING NO;GET b;GET c", []string{"a", "c"}},
		{"OPTOUT", "MULTI;CLIENT CACHING NO;EXEC;GET c", []string{"c"}},
		{"BCAST", "PING", []string{"a", "b", "c"}},
		{"BCAST PREFIX a PREFIX c", "GET b", []string{"a", "c"}},
		{"", "MGET a b;SET a mine", []string{"a", "b"}},
		{"NOLOOP", "MGET a b;SET a mine", []string{"b"}},
		{"NOLOOP", "GET a;SET a mine NX", []string{"a"}},
		{"BCAST NOLOOP", "SET mine 1;DEL mine", []string{"a", "b", "c"}},
		{"NOLOOP", "MGET a b c;MSET a mine c mine", []string{"b"}},
		{"NOLOOP", "MGET a b c;DEL a c", []string{"b"}},
		{"BCAST NOLOOP", "MSET x 1 y 1", []string{"a", "b", "c"}},
		{"", "GET a;RESET", nil},
		{"", `GET a;EVAL "return redis.call('get', 'b')" 3 a b c`, []string{"a", "b"}},
		{"", `EVAL "return redis.call('strlen', 'undeclared')" 0;GET a`, []string{"undeclared", "a"}},
		{"", `MULTI;EVAL "return redis.call('strlen', 'undeclared')" 0;GET a;EXEC`, []string{"undeclared", "a"}},
		{"NOLOOP", `MGET a b;EVAL "redis.call('incr', 'a') redis.call('setnx', 'b', 2)" 2 a b`, []string{"b"}},
	} {
		txnRounds(t, mode.options+mode.commands, Options{}, func(_ *testing.T, c *txnCluster) {
			c.doLine("n2", "MSET a 0 b 0 c 0")
			c.Pass(time.Second)
			cc := c.cachingClient("n1", mode.options)
			cc.do(mode.commands)
			for _, key := range []string{"a", "b", "c"} {
				c.Pass(time.Second)
				c.doLine("n2", "SET "+key+" 1")
			}
			cc.expectMessages(mode.commands, mode.want...)
		})
	}
}

func TestTrackingInvalidatesBeforeTheNextReply(t *testing.T) {
	t.Parallel()
	for _, options := range []string{"", "BCAST"} {
		txnRounds(t, options, Options{}, func(t *testing.T, c *txnCluster) {
			c.Network().TransitAll(Transit{Delay: 10 * time.Millisecond})
			cc := c.cachingClient("n1", options)
			cc.do("MGET a b c")
			c.doLine("n1", "MSET a 1 b 1 c 1")
			cc.do("PING")
			cc.mu.Lock()
			got := strings.Fields(strings.Join(cc.messages, " "))
			cc.messages = nil
			cc.mu.Unlock()
			slices.Sort(got)
			if !slices.Equal(got, []string{"a", "b", "c"}) {
				t.Errorf("got %q", got)
			}
			cc.expectMessages("the hints of the same write")
		})
	}
}

// A client may have read another value between two equal ones.
func TestTrackingBroadcastsAWriteOfTheSameValue(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(_ *testing.T, c *txnCluster) {
		cc := c.cachingClient("n1", "BCAST")
		for range 2 {
			c.doLine("n2", "SET a 1")
			cc.expectMessages("SET", "a")
		}
	})
}

func TestTrackingBroadcastsExpiriesInAnyDatabase(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(_ *testing.T, c *txnCluster) {
		c.doLine("n2", "SET old 1 PX 9000")
		c.doLine("n2", "MOVE old 7")
		c.awaitNoClaims()
		cc := c.cachingClient("n1", "BCAST NOLOOP")
		cc.do("SET own 1 PX 500")
		c.Pass(10 * time.Second)
		cc.expectMessages("the expiries", "own", "old")
	})
}

// The coordinator of a hash removes its expired fields, and the other replicas step in only seconds later.
func TestTrackingInvalidatesAnExpiredFieldThatIsRemovedLate(t *testing.T) {
	t.Parallel()
	for _, options := range []string{"", "BCAST"} {
		txnRounds(t, options, Options{}, func(t *testing.T, c *txnCluster) {
			replicas := c.process("n1").Substrate.Replicas([]byte("h"))
			cc := c.cachingClient(replicas[1], options)
			c.doLine(replicas[1], "HSET h brief 1 lasting 2")
			c.doLine(replicas[1], "HPEXPIRE h 1000 FIELDS 1 brief")
			c.Pass(500 * time.Millisecond)
			cc.fill("h", "HGET h brief")
			cc.mu.Lock()
			cc.messages = nil
			cc.mu.Unlock()
			cc.expectMessages("an expiry on a healthy cluster", "h")

			c.doLine(replicas[1], "HSET h brief 1")
			c.doLine(replicas[1], "HPEXPIRE h 1000 FIELDS 1 brief")
			c.Pass(900 * time.Millisecond)
			cc.fill("h", "HGET h brief")
			c.Pause(replicas[0])
			c.Pass(time.Second)
			cc.mu.Lock()
			defer cc.mu.Unlock()
			if cached, ok := cc.cache["h"]; ok {
				t.Errorf("the expired field is cached as %q", cached)
			}
		})
	}
}

func TestTrackingBroadcastsAnExpiryThatPrecedesTheListing(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(_ *testing.T, c *txnCluster) {
		c.doLine("n2", "SET b:brief 1 PX 3500")
		c.Pass(3 * time.Second)
		cc := c.cachingClient("n1", "BCAST PREFIX a:")
		c.Pass(200 * time.Millisecond) // the next listing must wait
		cc.do("CLIENT TRACKING ON BCAST PREFIX b:")
		cc.expectMessages("the expiry", "b:brief")
	})
}

func TestTrackingRedirects(t *testing.T) {
	t.Parallel()
	testRedirect(t, "n1")
}

func TestTrackingRedirectsToAnotherNode(t *testing.T) {
	t.Parallel()
	testRedirect(t, "n3")
}

func TestRedirectAcrossAPartitionFlushesAndDisconnects(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		target := c.cachingClient("n3", "")
		id := target.do("CLIENT ID")
		cc := c.cachingClient("n1", "REDIRECT "+id)
		c.cachingClient("n2", "REDIRECT "+id).do("CLIENT TRACKING OFF")
		c.Pass(5 * time.Second)
		target.expectMessages("an idle period")
		c.Partition([]string{"n1", "n2"}, []string{"n3"})
		target.expectMessages("the partition", "flush")
		c.Pass(3 * time.Second)
		if got := cc.do("PING"); got != "" {
			t.Errorf("the tracking connection is still open: %q", got)
		}
		c.Heal()
	})
}

func testRedirect(t *testing.T, targetNode string) {
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		target := c.dial(targetNode)
		id := target.pipeline([]string{"CLIENT", "ID"}, []string{"SUBSCRIBE", "__redis__:invalidate"})[0]
		if got := c.do("n2", "CLIENT", "TRACKING", "ON", "REDIRECT", "1"); !strings.Contains(got, "does not exist") {
			t.Errorf("to an unknown client: %q", got)
		}
		cc := c.cachingClient("n1", "REDIRECT "+id)
		cc.do("MGET a b")
		for _, step := range [][2]string{{"SET a 1", "[a]"}, {"FLUSHALL", "nil"}} {
			c.doLine("n1", step[0])
			if got, err := target.read(); got != "[message __redis__:invalidate "+step[1]+"]" {
				t.Errorf("after %s: got %q, %v", step[0], got, err)
			}
		}
		cc.do("GET a")
		target.close()
		c.Pass(time.Second)
		c.doLine("n2", "SET a 2")
		if got := <-cc.replies; got != "[tracking-redir-broken "+id+"]" {
			t.Errorf("got %q", got)
		}
	})
}

// Each of these faults can lose hints.
func TestTrackingFlushesWhenInvalidationsMayBeLost(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]func(*txnCluster){
		"crash":     func(c *txnCluster) { c.Kill("n3") },
		"pause":     func(c *txnCluster) { c.Pause("n3") },
		"partition": func(c *txnCluster) { c.Network().Cut("n1", "n3", Stall) },
		"join":      func(c *txnCluster) { c.Join("n4") },
		"flush": func(c *txnCluster) {
			c.doLine("n2", "MSET "+strings.Join(numberedKeys(6000), " "))
			c.doLine("n2", "FLUSHALL")
		},
	} {
		txnRounds(t, name, Options{}, func(t *testing.T, c *txnCluster) {
			cc := c.cachingClient("n1", "")
			cc.fill("a", "GET a")
			fault(c)
			c.Pass(4 * time.Second)
			cc.mu.Lock()
			defer cc.mu.Unlock()
			if !slices.Equal(cc.messages, []string{"flush"}) {
				t.Errorf("got %q", cc.messages)
			}
		})
	}
}

func TestTrackingInvalidatesKeysThatDoNotFit(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		const read = 300
		cc := c.cachingClient("n1", "")
		c.process("n1").memory.Store(400_000)
		for i := range read {
			cc.do(fmt.Sprintf("EXISTS k:%01000d", i))
		}
		c.Pass(time.Second)
		_, stat, _ := strings.Cut(c.do("n1", "INFO", "stats"), "tracking_total_keys:")
		tracked, _ := strconv.Atoi(strings.Fields(stat)[0])
		cc.mu.Lock()
		defer cc.mu.Unlock()
		if tracked == 0 || tracked == read || tracked+len(cc.messages) != read {
			t.Errorf("of %d keys, %d are tracked and %d invalidated", read, tracked, len(cc.messages))
		}
	})
}

// Whatever happens, a cache that stays connected ends up with current values only.
func TestTrackingHistories(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]func(c *txnCluster, executor string){
		"none":     func(*txnCluster, string) {},
		"takeover": func(c *txnCluster, executor string) { c.Kill(executor) },
		"partition": func(c *txnCluster, executor string) {
			c.Partition([]string{executor}, slices.DeleteFunc(c.Live(), func(name string) bool { return name == executor }))
		},
	} {
		txnRounds(t, name, Options{}, func(t *testing.T, c *txnCluster) {
			executor, others := c.someExecutor()
			c.Network().TransitAll(Transit{Delay: time.Millisecond, Jitter: 20 * time.Millisecond})
			clients := []*cachingClient{c.cachingClient(others[0], ""), c.cachingClient(others[1], "BCAST"), c.cachingClient(executor, "")}
			draw := rand.New(rand.NewPCG(c.Seed(), 0))
			for round := range 12 {
				if round == 6 {
					fault(c, executor)
					clients = clients[:2]
				}
				c.writeWhileCaching(draw, others, clients)
				c.Pass(5 * time.Second)
				for i, cc := range clients {
					cc.checkCache(others[0], fmt.Sprintf("round %d, client %d", round, i))
				}
			}
			if len(clients[0].cache) == 0 || len(clients[1].cache) == 0 {
				t.Error("nothing stays cached")
			}
		})
	}
}

func (c *txnCluster) writeWhileCaching(draw *rand.Rand, nodes []string, clients []*cachingClient) {
	const keys = 6
	var busy sync.WaitGroup
	for range 8 {
		line := []string{"SET $ 0", "SET $ 1", "INCR $", "DEL $", "SET $ 1 PX 30", "COPY k0 $ REPLACE", "RENAME $ k1"}[draw.IntN(7)]
		args, through := strings.Fields(strings.ReplaceAll(line, "$", fmt.Sprint("k", draw.IntN(keys)))), nodes[draw.IntN(len(nodes))]
		delay := time.Duration(draw.IntN(200)) * time.Millisecond
		busy.Go(func() { c.Pass(delay); c.do(through, args...) })
	}
	for _, cc := range clients {
		busy.Go(func() {
			for i := range 10 * keys {
				cc.fill(fmt.Sprint("k", i%keys), fmt.Sprint("GET k", i%keys))
				c.Pass(5 * time.Millisecond)
			}
		})
	}
	busy.Wait()
}

func (cc *cachingClient) checkCache(through, when string) {
	for i := range 6 {
		key := fmt.Sprint("k", i)
		current := cc.c.do(through, "GET", key)
		cc.c.Pass(time.Second) // the read may have completed a write that had failed
		cc.mu.Lock()
		if cached, ok := cc.cache[key]; ok && cached != current && !failed(current) {
			cc.c.t.Errorf("%s: %s is cached as %q, but is %q", when, key, cached, current)
		}
		cc.mu.Unlock()
	}
}
