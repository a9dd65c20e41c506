package top

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/txn"
)

// cluster has monitors that ask each other in JSON. The member "down" fails, and "silent" never answers.
type cluster struct {
	t       *testing.T
	a, b    *Monitor
	failing []string
}

func (c *cluster) Members() []string { return append([]string{"a", "b"}, c.failing...) }

func (c *cluster) Ask(ctx context.Context, member string, q query) (report, error) {
	if member == "silent" {
		<-ctx.Done()
	}
	m := map[string]*Monitor{"a": c.a, "b": c.b}[member]
	if m == nil {
		return report{}, errors.New("no answer")
	}
	answer, err := m.serve(ctx, throughJSON(c.t, q))
	if err != nil {
		return report{}, err
	}
	return throughJSON(c.t, answer), nil
}

// throughJSON returns a value as another node receives it.
func throughJSON[T any](t *testing.T, in T) (out T) {
	encoded, err := json.Marshal(in)
	if err := errors.Join(err, json.Unmarshal(encoded, &out)); err != nil {
		t.Error(err)
	}
	return out
}

func (c *cluster) top(g *auth.Grant) *client.Top { return c.a.Top(c.t.Context(), g, 10) }

// wantFindings checks the findings, each given as its kind and a part of its text.
func (c *cluster) wantFindings(want ...string) {
	c.t.Helper()
	got := c.top(auth.Cluster).Findings
	if !slices.EqualFunc(got, want, func(f client.Finding, want string) bool {
		kind, text, _ := strings.Cut(want, ": ")
		return f.Kind == kind && strings.Contains(f.Text, text)
	}) {
		c.t.Errorf("got the findings %q, want %q", got, want)
	}
}

// simulate runs a test in simulated time. setUp may set the sources of node b.
func simulate(t *testing.T, setUp func(*Sources), run func(*testing.T, *cluster)) {
	t.Helper()
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{t: t, a: New("a", hclog.NewNullLogger()), b: New("b", hclog.NewNullLogger())}
		if setUp != nil {
			setUp(&c.b.Sources)
		}
		for _, m := range []*Monitor{c.a, c.b} {
			m.peers = c
			m.Members = func() []string { return []string{"a", "b"} }
			go func() { _ = m.Run(t.Context()) }()
		}
		run(t, c)
	})
}

// pass lets time pass, and the monitors notice it.
func pass(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

// use performs an operation as the service does, and reports whether it was sampled.
func use(m *Monitor, db namespace.ID, key string) bool {
	first, step := m.Stride()
	if first == 0 {
		m.Sample(db, []byte(key), step)
	}
	return first == 0
}

type conn struct{ net.Conn }

func (conn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1), Port: 5000} }

func request(name, key, script string) *Request {
	return &Request{Name: name, Args: [][]byte{[]byte(name), []byte(key)}, Key: []byte(key), Script: script, Conn: conn{}, ClientName: "worker"}
}

func ran(d time.Duration) *Cost { return &Cost{Took: d, Times: work.Times{Running: d}, AtExecutor: d} }

func TestHotKeyIsFoundAmongManyWithFewSamples(t *testing.T) {
	simulate(t, nil, func(t *testing.T, c *cluster) {
		const seconds, perSecond = 4, 50_000
		samples := 0
		for range seconds {
			for i := range perSecond {
				key := fmt.Sprint("cold", i)
				if i%4 == 0 {
					key = "hot"
				}
				if use(c.a, 3, key) {
					samples++
				}
				use(c.b, 3, key)
			}
			pass(time.Second)
		}
		if samples > 4*seconds*samplesPerSecond || c.a.current.keys.bytes > maxBytes+2*itemBytes {
			t.Errorf("%d samples take %d bytes", samples, c.a.current.keys.bytes)
		}
		// The bounds are over ten standard deviations away.
		hot := c.top(auth.Cluster).HotKeys[0]
		if hot.Key != "hot" || hot.DB != 3 || math.Abs(hot.Share-0.25) > 0.08 || math.Abs(hot.OpsPerSecond/(perSecond/2)-1) > 0.3 {
			t.Errorf("got %+v", hot)
		}
		c.wantFindings(`hot_key: "hot" in database 3`)

		pass(2 * periodSeconds * time.Second)
		c.wantFindings()
		if !use(c.a, 0, "\xff") {
			t.Error("an idle node does not sample every key")
		}
		if hot := c.top(auth.Cluster).HotKeys; len(hot) != 1 || hot[0].RawKey() != "\xff" {
			t.Errorf("got %+v", hot)
		}
	})
}

func TestSlowScriptComesBeforeTheRequestsThatWaitedForIt(t *testing.T) {
	simulate(t, nil, func(t *testing.T, c *cluster) {
		c.b.Record(request("evalsha", "jobs", "abc"), ran(time.Second))
		c.a.Record(request("eval", "other", "abc"), ran(time.Second/2))
		for i := range 5000 {
			c.b.Record(request("lpush", fmt.Sprint("q", i), ""), &Cost{Took: 2 * time.Second, Times: work.Times{Executor: 2 * time.Second}})
		}
		c.a.Record(request("get", "quick", ""), &Cost{Took: time.Millisecond})
		slow := c.top(auth.Cluster).SlowCommands
		want := client.SlowCommand{
			Command: "EVALSHA", Script: "abc", KeyName: client.KeyName{Key: "jobs"}, Calls: 2, MaxMillis: 1000, Phases: client.Phases{Running: 1500},
			Caller: client.Caller{Node: "b", Client: "192.0.2.1:5000", ClientName: "worker"},
		}
		if len(slow) != 2 || fmt.Sprint(slow[0]) != fmt.Sprint(want) || slow[1].Command != "LPUSH" {
			t.Errorf("got %+v", slow)
		}
		c.wantFindings(`slow_command: script abc on "jobs" from "worker" (192.0.2.1:5000) through b has run for 1.5s in 2 slow calls`)
	})
}

func TestUnfinishedAndBlockedRequestsAreVisible(t *testing.T) {
	simulate(t, nil, func(t *testing.T, c *cluster) {
		var flights [3]Flight
		for i, r := range []*Request{request("blpop", "first", ""), request("eval", "k", "abc"), request("blpop", "second", "")} {
			c.b.Depart(&flights[i], r)
			flights[i].Blocked.Store(r.Name == "blpop")
			pass(2 * time.Second)
		}
		got := c.top(auth.Cluster)
		if len(got.Blocked) != 2 || got.Blocked[0].Key != "first" || got.Blocked[0].Seconds != 6 || got.Nodes[1].Blocked != 2 {
			t.Errorf("got %+v on %+v", got.Blocked, got.Nodes)
		}
		c.wantFindings("slow_command: has not returned for 4s")
		for left, i := range []int{1, 2, 0} {
			c.b.Arrive(&flights[i])
			if got := c.top(auth.Cluster); len(got.Blocked) != 2-left || len(got.SlowCommands) != 0 {
				t.Errorf("after %d arrivals: %+v", left+1, got)
			}
		}
	})
}

// reporting makes a node report some large keys.
func reporting(keys ...client.LargeKey) func(*Sources) {
	return func(s *Sources) {
		s.Largest = func(context.Context, []byte, int) ([]client.LargeKey, float64) { return keys, 1 }
	}
}

func TestNoLargeKeysAreAnEmptyList(t *testing.T) {
	simulate(t, reporting(), func(t *testing.T, c *cluster) {
		if got := c.top(auth.Cluster).LargeKeys; got == nil || len(got) > 0 {
			t.Errorf("got %#v, want an empty list", got)
		}
	})
}

func TestSlowLengthDelaysNoAnswer(t *testing.T) {
	key := func(name string, elements int64) client.LargeKey {
		return client.LargeKey{KeyName: client.KeyName{Key: name}, Type: "stream", Bytes: 5000, Elements: elements}
	}
	simulate(t, reporting(key("stuck", 0), key("paged", 0), key("inline", 3)), func(t *testing.T, c *cluster) {
		c.a.Length = func(_ context.Context, k client.LargeKey) int64 {
			if k.Key == "stuck" {
				<-t.Context().Done()
			}
			return largeElements
		}
		began := time.Now()
		got := c.top(auth.Cluster).LargeKeys
		if took := time.Since(began); took != lengthTimeout {
			t.Errorf("took %v of simulated time", took)
		}
		if want := []client.LargeKey{key("stuck", 0), key("paged", largeElements), key("inline", 3)}; !reflect.DeepEqual(got, want) {
			t.Errorf("got %+v, want %+v", got, want)
		}
		c.wantFindings(`large_key: the stream "paged" is large`)
	})
}

func TestPrefixAndPermissionsLimitWhatIsShown(t *testing.T) {
	largest := func(_ context.Context, prefix []byte, _ int) (keys []client.LargeKey, _ float64) {
		for _, key := range []string{"theirs/large", "mine/large"} {
			if strings.HasPrefix(key, string(prefix)) {
				keys = append(keys, client.LargeKey{KeyName: client.KeyName{Key: key}, Type: "hash", Bytes: 1 << 30})
			}
		}
		return keys, 1
	}
	simulate(t, func(s *Sources) { s.Largest = largest }, func(t *testing.T, c *cluster) {
		for i := range 900 {
			use(c.b, 0, fmt.Sprint("theirs/", i%100))
		}
		use(c.b, 0, "mine/hot")
		for took, key := range map[time.Duration]string{time.Second: "mine/slow", 2 * time.Second: "theirs/slow"} {
			c.b.Record(request("sort", key, ""), ran(took))
			f := new(Flight)
			c.b.Depart(f, request("blpop", key+"queue", ""))
			f.Blocked.Store(true)
		}
		for name, test := range map[string]struct {
			grant         auth.Grant
			shown, hidden string
		}{
			"prefix": {auth.Grant{Permissions: auth.Read | auth.Admin, Prefix: []byte("mine/")}, `mine/hot mine/large mine/slow" mine/slowqueue worker redacted`, "theirs"},
			"reader": {auth.Grant{Permissions: auth.Read}, "theirs/large theirs/slow mine/slowqueue", "worker 192.0.2.1"},
			"admin":  {auth.Grant{Permissions: auth.Admin}, "redacted", "theirs mine"},
		} {
			log, err := c.a.SlowLogs(t.Context(), &test.grant, 10)
			if (err == nil) != (test.grant.Permissions&auth.Admin != 0) {
				t.Errorf("%s: the slow log: %v", name, err)
			}
			doc, _ := json.Marshal([]any{c.top(&test.grant), log})
			for _, text := range strings.Fields(test.shown + " " + test.hidden) {
				if strings.Contains(string(doc), text) != slices.Contains(strings.Fields(test.shown), text) {
					t.Errorf("%s: wrong about %s: %s", name, text, doc)
				}
			}
		}
	})
}

func TestMembersThatDoNotAnswerAreMissing(t *testing.T) {
	simulate(t, nil, func(t *testing.T, c *cluster) {
		c.failing = []string{"down", "silent"}
		c.a.Members = func() []string { return []string{"a", "b", "old"} }
		c.b.Record(request("get", "\xffkey", ""), &Cost{Took: time.Second, Called: true})
		pass(time.Second)
		c.a.Record(&Request{Method: "PUT", Name: "/v1/kv/{key}", Key: []byte("k")}, &Cost{Took: time.Second})
		var got []string
		for _, n := range c.top(auth.Cluster).Nodes {
			got = append(got, fmt.Sprint(n.Name, ":", n.Missing))
		}
		if want := "a:false b:false down:true old:true silent:true"; strings.Join(got, " ") != want {
			t.Errorf("got %s, want %s", got, want)
		}
		c.wantFindings("missing: down did not report", "missing: old", "missing: silent", "slow_command: PUT /v1/kv/{key}")
		log, err := c.a.SlowLogs(t.Context(), auth.Cluster, 10)
		if err != nil || len(log.Missing) != 3 || len(log.Entries) != 2 ||
			fmt.Sprint(log.Entries[0].Args, log.Entries[1].Args) != `[PUT /v1/kv/{key} k] [get \xffkey]` {
			t.Errorf("got %+v, %v", log, err)
		}
	})
}

func TestQueriesTakeTurns(t *testing.T) {
	simulate(t, nil, func(t *testing.T, c *cluster) {
		c.failing = []string{"silent"}
		var asking sync.WaitGroup
		began := time.Now()
		for range 3 * maxAsking {
			asking.Go(func() { c.top(auth.Cluster) })
		}
		asking.Wait()
		if time.Since(began) != 3*askTimeout {
			t.Errorf("three turns took %v", time.Since(began))
		}
	})
}

func TestSlowStoreComesBeforeItsEffects(t *testing.T) {
	var epoch time.Time
	simulate(t, func(s *Sources) {
		epoch = time.Now()
		s.WriteLatency = func() time.Duration { return 300 * time.Millisecond }
		s.Transactions = func() txn.Stats {
			busy := time.Since(epoch)
			return txn.Stats{Executor: true, Busy: busy, Waited: busy, Requests: int64(busy / (300 * time.Millisecond))}
		}
	}, func(_ *testing.T, c *cluster) {
		c.wantFindings("store: b is slow: a write takes 300ms")
		pass(6 * time.Second)
		c.wantFindings("store: b is slow", "executor: on b is saturated, mostly waiting for replicas")
	})
}

func TestSaturatedExecutorNamesTheCommandsOfAllNodes(t *testing.T) {
	var running atomic.Int64
	simulate(t, func(s *Sources) {
		s.Transactions = func() txn.Stats { return txn.Stats{Executor: true, Running: time.Duration(running.Load())} }
	}, func(_ *testing.T, c *cluster) {
		for range 6 {
			running.Add(int64(200 * 4 * time.Millisecond))
			for range 200 {
				c.a.Record(request("evalsha", "k", "abc"), ran(3*time.Millisecond))
				c.b.Record(request("sunionstore", "k", ""), ran(time.Millisecond))
			}
			pass(time.Second)
		}
		c.wantFindings("executor: on b is saturated, mostly by script abc (75%), SUNIONSTORE (25%)")
		pass(2 * periodSeconds * time.Second)
		c.wantFindings()
	})
}

func TestUnfinishedScriptSaturatesTheExecutor(t *testing.T) {
	simulate(t, func(s *Sources) {
		began := time.Now()
		s.Transactions = func() txn.Stats { return txn.Stats{Executor: true, LongRunning: time.Since(began)} }
	}, func(_ *testing.T, c *cluster) {
		c.a.Depart(new(Flight), request("eval", "k", "abc"))
		pass(4 * time.Second)
		c.wantFindings("slow_command: script abc", "executor: on b is saturated; in progress for long: script abc")
	})
}

func TestWaitsForMemoryNameTheirCommands(t *testing.T) {
	simulate(t, nil, func(_ *testing.T, c *cluster) {
		c.b.MemoryWaits.Store(1)
		pass(time.Second)
		c.wantFindings() // it may be a moment's wait
		pass(2 * time.Second)
		c.b.Record(request("lrange", "k", ""), &Cost{Took: 3 * time.Second, Times: work.Times{Memory: 3 * time.Second}})
		c.wantFindings("memory: requests on b are waiting for memory, mostly LRANGE (100%)")
	})
}

func TestHolderIsNamedForAWhileAfterAShortage(t *testing.T) {
	simulate(t, nil, func(t *testing.T, c *cluster) {
		var shortages, held atomic.Int64
		held.Store(4 << 20)
		c.b.AddMemorySource(MemorySource{
			Budget: "work memory", Size: func() int { return 8 << 20 }, Shortages: shortages.Load,
			Holdings: func() []Holding {
				h := Holding{What: "subscriptions", Bytes: int(held.Load())}
				h.Offer(conn{}, "gateway", 2)
				h.Offer(conn{}, "other", 1)
				return []Holding{h, {What: "trifles", Bytes: 1000}}
			},
		})
		c.wantFindings()
		shortages.Add(1)
		pass(2 * time.Second)
		held.Store(0)
		c.wantFindings(`memory: b is short of work memory: subscriptions hold 4.0 MiB of its 8.0 MiB; the largest holder is "gateway" (192.0.2.1:5000)`)
		if got := c.top(&auth.Grant{}).Findings; len(got) != 1 || strings.Contains(got[0].Text, "holder") {
			t.Errorf("without the admin permission: %q", got)
		}
		pass(shortageAge)
		c.wantFindings()
	})
}

func TestPhasesAddUpToTheDuration(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		cost Cost
		want work.Times
	}{
		"no call":    {Cost{Took: 10}, work.Times{Running: 10}},
		"a call":     {Cost{Took: 10, Called: true, Times: work.Times{Memory: 3}}, work.Times{Memory: 3, Replicas: 7}},
		"concurrent": {Cost{Took: 10, Times: work.Times{Executor: 10, Running: 10}}, work.Times{Executor: 5, Running: 5}},
	} {
		if got := test.cost.phases(); got != test.want {
			t.Errorf("%s: got %+v, want %+v", name, got, test.want)
		}
	}
}

// BenchmarkObserve is what the monitor adds to a request on one key, at a busy node's rate of sampling.
func BenchmarkObserve(b *testing.B) {
	m, r := New("a", hclog.NewNullLogger()), request("get", "key", "")
	for i := 0; b.Loop(); i++ {
		if i%1024 == 0 {
			m.stride.Store(64)
		}
		use(m, 0, "key")
		m.Record(r, &Cost{Took: time.Millisecond})
	}
}

func TestQuestionMatchesTheReleasedProtocol(t *testing.T) {
	t.Parallel()
	if q := askerOf(nil); q.Question != "top" || !q.WhileResponsive {
		t.Errorf("got %+v", q)
	}
}
