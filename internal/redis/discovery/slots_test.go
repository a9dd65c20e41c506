package discovery

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/internal/redis/roster"
	"github.com/thunderdb/thunderdb/internal/store/keyhash"
)

const app, otherApp = 1, 2

// slotCluster connects the Directories of the nodes a to d. It must run in a synctest bubble.
type slotCluster struct {
	t     *testing.T
	nodes map[string]*SlotDirectory

	mu        sync.Mutex // guards what follows
	serving   []string
	connected []uint64
}

func viewOf(self string, serving []string) View {
	v := View{Self: self, Masters: make([]Master, 1), Nodes: []Node{{Name: "down", Addr: "down:1"}}}
	for _, name := range serving {
		v.Nodes = append(v.Nodes, Node{Name: name, Addr: name + ":1", Serving: true})
	}
	return v
}

func runCluster(t *testing.T, serving string) *slotCluster {
	c := &slotCluster{t: t, nodes: map[string]*SlotDirectory{}}
	for name := range strings.SplitSeq("abcd", "") {
		view := func(context.Context) View { return viewOf(name, c.up()) }
		c.nodes[name] = NewSlotDirectory(SlotConfig{View: view, Peers: c, Connected: c.clients})
	}
	for _, d := range c.nodes {
		go d.Run(t.Context())
	}
	c.set(serving, app, otherApp)
	return c
}

func (c *slotCluster) set(serving string, connected ...uint64) {
	c.mu.Lock()
	c.serving = strings.Split(serving, "")
	c.connected = connected
	c.mu.Unlock()
	time.Sleep(time.Second) // of the bubble's clock
	synctest.Wait()
}

func (c *slotCluster) up() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.serving
}

func (c *slotCluster) clients() []uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.connected)
}

func (c *slotCluster) Count(_ context.Context, q roster.Query, n int) ([]int, error) {
	for _, name := range c.up() {
		c.nodes[name].Learn(q.Announcement)
	}
	return make([]int, n), nil
}

func (c *slotCluster) CountAt(_ context.Context, member string, q roster.Query) (int, bool) {
	if c.nodes[member].ListsFor(q.Client) {
		return 1, true
	}
	return 0, true
}

func (c *slotCluster) expectListers(client uint64, pattern, want string) {
	c.t.Helper()
	got := ""
	for _, name := range c.up() {
		if !c.nodes[name].ListedElsewhere(c.t.Context(), client, pattern) {
			got += name
		}
	}
	if got != want {
		c.t.Errorf("the nodes %q list %s, want %q", got, pattern, want)
	}
}

func TestSlotsAreSpreadEvenlyWithoutGaps(t *testing.T) {
	t.Parallel()
	var names []string
	for len(names) < 100 {
		names = append(names, fmt.Sprint(len(names)))
		next := 0
		for _, m := range assignSlots(viewOf("", names)).Masters {
			extra := m.Last + 1 - m.First - keyhash.Slots/len(names)
			if m.First != next || extra < 0 || extra > 1 {
				t.Fatalf("one of %d masters is %+v", len(names), m)
			}
			next = m.Last + 1
		}
		if next != keyhash.Slots {
			t.Fatalf("%d masters cover %d slots", len(names), next)
		}
	}
}

func TestNodeWithoutAMajorityAssignsNoSlots(t *testing.T) {
	t.Parallel()
	v := viewOf("a", []string{"a"})
	v.Masters = nil
	if m := assignSlots(v); len(m.Masters) > 0 {
		t.Errorf("got %+v", m)
	}
}

func TestListerStaysUntilItFails(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := runCluster(t, "bcd")
		c.nodes["d"].MapFor(t.Context(), app)
		c.expectListers(app, "*", "b")
		c.expectListers(otherApp, "*", "bcd")

		c.set("abcd", app)
		c.expectListers(app, "*", "b")
		if m := c.nodes["a"].MapFor(t.Context(), app); m.Masters[0].Name != "b" || len(m.Masters) != 4 {
			t.Errorf("after a join: %+v", m)
		}
		if !c.nodes["c"].Topology().LostMaster.IsZero() {
			t.Error("a join counts as a loss")
		}

		c.set("acd", app)
		c.expectListers(app, "*", "acd")
		c.nodes["c"].MapFor(t.Context(), app)
		c.expectListers(app, "*", "a")
		c.set("abcd", app)
		c.expectListers(app, "*", "a")
	})
}

func TestNodesThatNameEachOtherBothList(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := runCluster(t, "ab")
		c.nodes["a"].clients.renew(roster.ClusterClient{ID: app, Lister: "b"}, nil)
		c.nodes["b"].clients.renew(roster.ClusterClient{ID: app, Lister: "a"}, nil)
		c.expectListers(app, "*", "ab")
		time.Sleep(renewInterval)
		c.expectListers(app, "*", "b")
	})
}

func TestHashTagIsListedByItsPresentAndFormerMasters(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := runCluster(t, "abc")
		c.nodes["a"].MapFor(t.Context(), app)
		c.expectListers(app, "{a}*", "c") // slot 15495
		c.expectListers(app, "{*}*", "a")
		c.expectListers(otherApp, "{a}*", "abc")
		c.set("abcd", app)
		c.expectListers(app, "{a}*", "cd")
	})
}

func TestDisconnectedClientsAreForgotten(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := runCluster(t, "ab")
		c.nodes["a"].MapFor(t.Context(), app)
		c.nodes["a"].MapFor(t.Context(), otherApp)
		c.set("ab", app)
		time.Sleep(clientLease + 2*renewInterval)
		c.expectListers(app, "*", "a")
		c.expectListers(otherApp, "*", "ab")
	})
}

func TestRegistryIsBounded(t *testing.T) {
	t.Parallel()
	var r registry
	for id := range uint64(maxClients + 1) {
		r.renew(roster.ClusterClient{ID: id}, nil)
	}
	if len(r.clients) != maxClients {
		t.Errorf("it has %d clients", len(r.clients))
	}
}
