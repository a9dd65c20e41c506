package discovery

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// cluster is Sentinels on a simulated network. Nodes are n0, n1 and so on, and an address is its node's name.
type cluster struct {
	t *testing.T

	mu      sync.Mutex // guards what follows
	members []Member
	nodes   map[string]*Sentinel
	stops   map[string]func()
	drops   func(from, to string) bool // for calls from one node to another
	busy    string                     // the node that does not serve
	slow    []string                   // the nodes that are slow
	paused  map[string]chan struct{}   // a node's heartbeats wait until its channel is closed
	calls   int
	boots   uint64
	events  map[string][]string
	health  []string // the events about failures, at all nodes
}

func simulate(t *testing.T, size int, test func(*cluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{t: t, nodes: map[string]*Sentinel{}, stops: map[string]func(){}, events: map[string][]string{}}
		c.heal()
		for i := range size {
			c.members = append(c.members, Member{Name: fmt.Sprint("n", i), Up: true})
		}
		for _, m := range c.members {
			c.start(m.Name, m.Name)
		}
		test(c)
	})
}

func locked[T any](c *cluster, f func() T) T {
	c.mu.Lock()
	defer c.mu.Unlock()
	return f()
}

func (c *cluster) set(change func()) { locked(c, func() any { change(); return nil }) }

func (c *cluster) start(name, addr string) {
	c.boots++
	s := NewSentinel(SentinelConfig{
		Name: name, Boot: c.boots, Addr: addr, SentinelAddr: name + ":26379", Names: []string{"of-" + name},
		Members: func() []Member { return locked(c, func() []Member { return slices.Clone(c.members) }) },
		Slow:    func() bool { return locked(c, func() bool { return slices.Contains(c.slow, name) }) },
		Available: func() bool {
			if resume := locked(c, func() chan struct{} { return c.paused[name] }); resume != nil {
				<-resume
			}
			return locked(c, func() bool { return c.busy != name })
		},
	})
	s.send = func(ctx context.Context, to string, m message) (message, error) { return c.call(ctx, name, to, m) }
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { s.Run(ctx, listener{c, name}) })
	c.set(func() { c.nodes[name] = s })
	c.stops[name] = func() {
		cancel()
		running.Wait()
		c.set(func() { delete(c.nodes, name) })
	}
	c.t.Cleanup(c.stops[name])
}

func (c *cluster) call(ctx context.Context, from, to string, m message) (message, error) {
	time.Sleep(time.Millisecond)
	var target *Sentinel
	c.set(func() {
		c.calls++
		if !c.drops(from, to) {
			target = c.nodes[to]
		}
	})
	if target == nil {
		<-ctx.Done()
		return message{}, ctx.Err()
	}
	answer, err := target.serve(ctx, c.throughJSON(m))
	if err != nil {
		return message{}, err
	}
	return c.throughJSON(answer), nil
}

// throughJSON returns a message as another node receives it.
func (c *cluster) throughJSON(m message) (out message) {
	encoded, _ := json.Marshal(m)
	if err := json.Unmarshal(encoded, &out); err != nil {
		c.t.Error(err)
	}
	return out
}

func (c *cluster) cut(drops func(from, to string) bool) { c.set(func() { c.drops = drops }) }
func (c *cluster) heal()                                { c.cut(func(string, string) bool { return false }) }

func (c *cluster) isolate(nodes ...string) {
	c.cut(func(from, to string) bool { return slices.Contains(nodes, from) != slices.Contains(nodes, to) })
}

type listener struct {
	*cluster
	node string
}

func (l listener) note(event string) {
	l.set(func() { l.events[l.node] = append(l.events[l.node], event) })
}

func (l listener) noteHealth(event string) {
	l.set(func() { l.health = append(l.health, l.node+": "+event) })
}

func (l listener) Switched(sw Switch) {
	l.note(sw.Name + " " + sw.From + " " + sw.To)
	l.noteHealth(fmt.Sprint(sw.Name, " failed ", sw.Failed))
}

func (l listener) PeerChanged(peer Node, change PeerChange, _ []Master) {
	l.noteHealth(peer.SentinelAddr + []string{Discovered: " new", Failed: " down", Recovered: " up"}[change])
}

func (l listener) LostMajority()         { l.noteHealth("isolated") }
func (l listener) Demoted(isolated bool) { l.note(fmt.Sprint("demoted ", isolated)) }

func (c *cluster) wantEvents(node string, want ...string) {
	c.t.Helper()
	synctest.Wait()
	if got := locked(c, func() []string { return slices.Clone(c.events[node]) }); !slices.Equal(got, want) {
		c.t.Errorf("events at %s: %q, want %q", node, got, want)
	}
}

func (c *cluster) addr(asked, name string) string {
	for _, m := range c.nodes[asked].Lookup(c.t.Context(), name).Masters {
		return m.Node.Addr
	}
	return ""
}

// agreed returns the address that all running nodes, except some, give for a name.
func (c *cluster) agreed(name string, except ...string) string {
	c.t.Helper()
	answers := map[string]bool{}
	for _, node := range slices.Sorted(maps.Keys(c.nodes)) {
		if !slices.Contains(except, node) {
			answers[c.addr(node, name)] = true
		}
	}
	if len(answers) != 1 || answers[""] {
		c.t.Fatalf("%s is at %v", name, answers)
	}
	return slices.Collect(maps.Keys(answers))[0]
}

func (c *cluster) other(than string) string {
	return c.members[slices.IndexFunc(c.members, func(m Member) bool { return m.Name != than })].Name
}

func TestNamesAreAgreedAndSpread(t *testing.T) {
	t.Parallel()
	simulate(t, 3, func(c *cluster) {
		time.Sleep(time.Minute)
		if locked(c, func() int { return c.calls }) > 0 {
			t.Error("heartbeats were sent before any lookup")
		}
		counts := map[string]int{}
		for i := range 90 {
			counts[c.agreed(fmt.Sprint("app", i))]++
		}
		if min(counts["n0"], counts["n1"], counts["n2"]) < 15 {
			t.Errorf("90 names are spread as %v", counts)
		}
		var many []string
		for i := range maxNames {
			many = append(many, fmt.Sprint(i))
		}
		c.nodes["n1"].Lookup(c.t.Context(), many...)
		time.Sleep(time.Second)
		c.agreed("newest")
		c.agreed("a b")
		time.Sleep(time.Second)
		var listed []string
		for _, m := range c.nodes["n0"].Lookup(c.t.Context()).Masters {
			listed = append(listed, m.Name)
		}
		for name, want := range map[string]bool{defaultMasterName: true, "of-n2": true, "newest": true, "a b": false} {
			if slices.Contains(listed, name) != want || len(listed) != maxNames {
				t.Errorf("of %d listed names, %q should be one: %t", len(listed), name, want)
			}
		}
	})
}

func TestNameLeavesAFailedNodeAndStaysAway(t *testing.T) {
	t.Parallel()
	for fault, inject := range map[string]func(c *cluster, node string){
		"partition":   func(c *cluster, node string) { c.isolate(node) },
		"calls fail":  func(c *cluster, node string) { c.cut(func(from, _ string) bool { return from == node }) },
		"not serving": func(c *cluster, node string) { c.set(func() { c.busy = node }) },
	} {
		for _, size := range []int{3, 7} {
			t.Run(fmt.Sprint(fault, "/", size), func(t *testing.T) {
				t.Parallel()
				simulate(t, size, func(c *cluster) {
					old := c.agreed("app")
					time.Sleep(3 * time.Second)
					inject(c, old)
					time.Sleep(c.nodes[old].Lookup(c.t.Context(), "app").Timeout + 4*interval)
					next := c.agreed("app", old)
					if got := c.addr(old, "app"); next == old || got == old {
						t.Errorf("%s has failed; it names %q, and the others %q", old, got, next)
					}
					if events := locked(c, func() string { return strings.Join(c.events[old], ",") }); !strings.Contains(events, "demoted") {
						t.Errorf("%s kept its clients: %s", old, events)
					}
					c.heal()
					c.set(func() { c.busy = "" })
					time.Sleep(10 * time.Second)
					if c.agreed("app") != next {
						t.Error("the name moved again")
					}
					c.wantEvents(next, "app "+old+" "+next)
				})
			})
		}
	}
}

func TestLookupWaitsForASilentNode(t *testing.T) {
	t.Parallel()
	simulate(t, 3, func(c *cluster) {
		old := c.agreed("app")
		time.Sleep(3 * time.Second)
		c.isolate(old)
		time.Sleep(600 * time.Millisecond)
		if got := c.addr(c.other(old), "app"); got == old || got == "" {
			t.Errorf("%s is silent, and the answer is %q", old, got)
		}
	})
}

func TestNameSurvivesHarmlessFaults(t *testing.T) {
	t.Parallel()
	for fault, inject := range map[string]func(c *cluster, node string){
		"one broken link": func(c *cluster, node string) {
			other := c.other(node)
			c.cut(func(from, to string) bool { return from == node && to == other || from == other && to == node })
		},
		"a short partition": func(c *cluster, node string) { c.isolate(node); time.Sleep(500 * time.Millisecond); c.heal() },
		"another is isolated": func(c *cluster, node string) {
			c.isolate(c.other(node))
			time.Sleep(5 * time.Second)
			c.cut(func(from, to string) bool {
				return from == node && to == c.other(node) || to == node && from == c.other(node)
			})
		},
		"another restarts": func(c *cluster, node string) { c.stops[c.other(node)](); c.start(c.other(node), "moved") },
	} {
		t.Run(fault, func(t *testing.T) {
			t.Parallel()
			simulate(t, 3, func(c *cluster) {
				old := c.agreed("app")
				time.Sleep(3 * time.Second)
				inject(c, old)
				time.Sleep(10 * time.Second)
				if c.agreed("app") != old {
					t.Error("the name moved")
				}
				c.wantEvents(old)
			})
		})
	}
}

func TestMinorityNamesNobody(t *testing.T) {
	t.Parallel()
	simulate(t, 5, func(c *cluster) {
		old := c.agreed("app")
		opened := time.Now()
		c.isolate(old, c.other(old))
		if !c.nodes[old].Abandons(c.t.Context(), opened) {
			t.Error("an isolated node keeps a connection")
		}
		time.Sleep(3 * time.Second)
		if c.nodes[old].Abandons(c.t.Context(), time.Now()) {
			t.Error("a connection from after the partition gets no errors")
		}
		if got := c.addr(old, "app") + c.addr(c.other(old), "app") + c.addr(old, "new"); got != "" {
			t.Errorf("the minority names %q", got)
		}
		if next := c.agreed("app", old, c.other(old)); next == old || next == c.other(old) {
			t.Errorf("the majority names %s", next)
		}
	})
}

func TestShutdownAndFailoverMoveTheNameAtOnce(t *testing.T) {
	t.Parallel()
	simulate(t, 3, func(c *cluster) {
		first := c.agreed("app")
		if !c.nodes[c.other(first)].Failover(c.t.Context(), "app") {
			t.Fatal("no failover")
		}
		time.Sleep(10 * time.Millisecond)
		second := c.agreed("app")
		c.wantEvents(first, "app "+first+" "+second, "demoted false")
		c.stops[second]()
		third := c.agreed("app")
		if first == second || second == third {
			t.Errorf("the name was at %s, %s and %s", first, second, third)
		}
		c.wantEvents(second, "app "+first+" "+second, "app "+second+" "+third, "demoted false")
	})
}

func TestHiddenNodesCountButAreNotNamed(t *testing.T) {
	t.Parallel()
	simulate(t, 5, func(c *cluster) {
		for _, node := range []string{"n0", "n1", "n2", "n3"} {
			c.stops[node]()
			c.start(node, "")
		}
		for i := range 20 {
			if got := c.agreed(fmt.Sprint("app", i)); got != "n4" {
				t.Errorf("got %s", got)
			}
		}
		c.stops["n0"]()
		c.stops["n1"]()
		time.Sleep(3 * time.Second)
		c.agreed("app0")
		c.stops["n2"]()
		time.Sleep(3 * time.Second)
		if c.addr("n4", "app0") != "" {
			t.Error("two of five members name a node")
		}
	})
}

func TestQuestionMatchesTheReleasedProtocol(t *testing.T) {
	t.Parallel()
	if q := askerOf(nil); q.Question != "sentinel" || q.WhileResponsive {
		t.Errorf("got %+v", q)
	}
}
