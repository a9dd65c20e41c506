package discovery

import (
	"slices"
	"testing"
	"time"
)

// wantHealth lets the cluster settle, and checks the events since its last call in any order.
func (c *cluster) wantHealth(want ...string) {
	c.t.Helper()
	time.Sleep(5 * time.Second)
	c.set(func() {
		slices.Sort(c.health)
		slices.Sort(want)
		if !slices.Equal(c.health, want) {
			c.t.Errorf("got %q, want %q", c.health, want)
		}
		c.health = nil
	})
}

func TestFailuresAndRecoveriesAreAnnouncedOnce(t *testing.T) {
	t.Parallel()
	simulate(t, 3, func(c *cluster) {
		old := c.agreed("app")
		others := slices.DeleteFunc([]string{"n0", "n1", "n2"}, func(node string) bool { return node == old })
		a, b := others[0]+": ", others[1]+": "
		c.wantHealth("n0: n1:26379 new", "n0: n2:26379 new", "n1: n0:26379 new", "n1: n2:26379 new", "n2: n0:26379 new", "n2: n1:26379 new")
		c.isolate(old)
		c.wantHealth(old+": isolated", a+"app failed true", b+"app failed true", a+old+":26379 down", b+old+":26379 down")
		c.heal()
		c.wantHealth(old+": app failed true", a+old+":26379 up", b+old+":26379 up")
		c.nodes[old].Failover(c.t.Context(), "app")
		c.wantHealth("n0: app failed false", "n1: app failed false", "n2: app failed false")
	})
}

// After a pause, a call from another node can arrive before the node's own next heartbeat.
func TestPausedNodeKeepsItsClientsUnlessItsNameWasRequested(t *testing.T) {
	t.Parallel()
	for _, requested := range []bool{false, true} {
		simulate(t, 3, func(c *cluster) {
			c.nodes["n0"].Lookup(c.t.Context())
			time.Sleep(3 * time.Second)
			old := c.nodes["n0"].Lookup(c.t.Context()).Masters[0].Node.Name
			if requested {
				c.addr(c.other(old), defaultMasterName)
			}
			resume := make(chan struct{})
			c.set(func() { c.paused = map[string]chan struct{}{old: resume} })
			c.isolate(old)
			time.Sleep(3 * time.Second)
			c.heal()
			time.Sleep(2 * interval)
			close(resume)
			time.Sleep(3 * time.Second)
			events := locked(c, func() []string { return slices.Clone(c.events[old]) })
			moved := slices.Contains(events, defaultMasterName+" "+old+" "+c.agreed(defaultMasterName))
			if !moved || slices.Contains(events, "demoted false") != requested || slices.Contains(events, "demoted true") {
				c.t.Errorf("requested %t: %q", requested, events)
			}
		})
	}
}

// Redisson polls once a second, and Predis never returns to a Sentinel that had no answer.
func TestLookupHasAnAnswerThroughoutAFailover(t *testing.T) {
	t.Parallel()
	for delay := 550 * time.Millisecond; delay < 1500*time.Millisecond; delay += 30 * time.Millisecond {
		simulate(t, 3, func(c *cluster) {
			old := c.agreed("app")
			time.Sleep(3 * time.Second)
			c.isolate(old)
			time.Sleep(delay)
			if got := c.addr(c.other(old), "app"); got == "" || got == old {
				c.t.Errorf("%v after the failure of %s, the answer is %q", delay, old, got)
			}
		})
	}
}

func TestOnlyANewerHeartbeatReplacesTheSentinelAddr(t *testing.T) {
	t.Parallel()
	s := NewSentinel(SentinelConfig{Name: "self"})
	now := time.Now()
	for i, step := range []struct {
		beat beat
		want string
	}{
		{beat{Boot: 1, Seq: 2, SentinelAddr: "a:1"}, "a:1"},
		{beat{Boot: 2, Seq: 1}, ""},
		{beat{Boot: 1, Seq: 3, SentinelAddr: "a:1", Age: time.Minute}, ""},
	} {
		now = now.Add(interval)
		s.merge(&message{Beats: map[string]beat{"a": step.beat}}, now)
		if got := s.beats["a"].SentinelAddr; got != step.want {
			t.Errorf("step %d: got %q, want %q", i, got, step.want)
		}
	}
}
