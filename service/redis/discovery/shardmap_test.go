package discovery

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/store/keyhash"
)

// shardCluster has nodes named a, b and so on. The main port of a is "a", and its standby port "A".
type shardCluster struct {
	now      time.Time
	beats    []ClusterNode
	trackers []*ShardTracker
}

func newCluster(size int) *shardCluster {
	c := &shardCluster{now: time.Unix(1, 0)}
	for i := range size {
		name := string(rune('a' + i))
		addrs := ClusterAddrs{Main: name, Standby: strings.ToUpper(name)}
		c.beats = append(c.beats, ClusterNode{Name: name, ClusterAddrs: addrs, Serving: true})
		c.trackers = append(c.trackers, NewShardTracker(ShardConfig{}))
	}
	return c
}

// step gives a node a view, and renews its heartbeat.
func (c *shardCluster) step(node int, view []ClusterNode) {
	c.now = c.now.Add(time.Millisecond)
	m, report := c.trackers[node].next(ClusterView{Self: c.beats[node].Name, Nodes: view}, c.now)
	c.trackers[node].current.Store(m)
	c.beats[node].ClusterReport = report
	c.beats[node].Heard = c.now
}

func (c *shardCluster) restart(node int) {
	c.trackers[node] = NewShardTracker(ShardConfig{})
	c.beats[node].Boot++
	c.beats[node].Serving = true
	c.beats[node].ClusterReport = ClusterReport{}
}

// expect lets the nodes agree, and checks the master and replicas of each shard.
func (c *shardCluster) expect(t *testing.T, want string) {
	t.Helper()
	for i := range 4 * len(c.beats) {
		if node := i % len(c.beats); c.beats[node].Serving {
			c.step(node, c.beats)
		}
	}
	for node, tracker := range c.trackers {
		m := tracker.Current()
		var shards []string
		for _, shard := range m.Shards {
			servers := []string{shard.Master.Addr}
			for _, replica := range shard.Replicas {
				servers = append(servers, replica.Addr)
			}
			shards = append(shards, strings.Join(servers, ""))
		}
		if got := strings.Join(shards, " "); c.beats[node].Serving && (got != want || !m.Agreed()) {
			t.Fatalf("%s has %q (agreed: %t), want %q", m.Self, got, m.Agreed(), want)
		}
	}
}

func TestFailoverKeepsTheSlotsOfEachPort(t *testing.T) {
	t.Parallel()
	c := newCluster(3)
	c.expect(t, "aB bC cA")
	c.beats[0].Serving = false
	c.expect(t, "Ba bC cA")
	c.now = c.now.Add(listFailedFor)
	c.expect(t, "B bC c")
	c.restart(0)
	c.expect(t, "Ba bC cA")
	c.restart(1) // No node has noticed its silence.
	c.expect(t, "aB Cb cA")
	if m := c.trackers[2].Current(); !m.Resharded.IsZero() || m.Changed.IsZero() {
		t.Errorf("resharded at %v, changed at %v", m.Resharded, m.Changed)
	}
}

func TestStartingNodeGetsItsShard(t *testing.T) {
	t.Parallel()
	c := newCluster(3)
	c.beats[0].Serving = false
	c.expect(t, "B bC c")
	c.beats[0].Serving = true
	c.expect(t, "aB bC cA")
}

func TestSingleNodeHasNoReplica(t *testing.T) {
	t.Parallel()
	newCluster(1).expect(t, "a")
}

func TestShardWithoutServersIsDivided(t *testing.T) {
	t.Parallel()
	c := newCluster(5)
	c.expect(t, "aB bC cD dE eA")
	c.beats[1].Serving = false
	c.beats[2].Serving = false
	c.expect(t, "aC Dc dE eA")
	if c.trackers[0].Current().Resharded.IsZero() {
		t.Error("the map does not report that the slots have changed")
	}
}

func TestRedirectionsDoNotLoopWhileMapsDiffer(t *testing.T) {
	t.Parallel()
	const size = 3
	random := rand.New(rand.NewPCG(1, 2))
	c := newCluster(size)
	var views [size][]ClusterNode
	for node := range views {
		views[node] = slices.Clone(c.beats)
	}
	redirections := 0
	for range 20_000 {
		node := random.IntN(size)
		other := random.IntN(size)
		views[node][other] = c.beats[other]
		view := slices.Clone(views[node])
		if random.IntN(4) == 0 { // The node misses one heartbeat, or does not know one node.
			view[other].Serving = false
		} else if random.IntN(4) == 0 {
			view = slices.Delete(view, other, other+1)
		}
		c.step(node, view)

		slot := random.IntN(keyhash.Slots)
		for hops := 0; ; hops++ {
			m := c.trackers[node].Current()
			if len(m.Shards) == 0 || !m.ShardOf(slot).Confirmed || m.ShardOf(slot).Master.Node == m.Self {
				break
			}
			if hops == size {
				t.Fatalf("slot %d is redirected in a loop", slot)
			}
			node = int(m.ShardOf(slot).Master.Node[0] - 'a')
			redirections++
		}
	}
	if redirections == 0 {
		t.Error("no request was redirected")
	}
}
