package discovery

import (
	"testing"
	"time"
)

const (
	home       = "aB bC cA"
	failedOver = "Ba bC cA"
)

func (c *shardCluster) expectAfter(t *testing.T, d time.Duration, want string) {
	t.Helper()
	c.now = c.now.Add(d)
	c.expect(t, want)
}

func TestShardReturnsLaterAfterEachFailure(t *testing.T) {
	t.Parallel()
	c := newCluster(3)
	c.expect(t, home)
	restart := func(hold time.Duration) {
		c.restart(0)
		c.expect(t, failedOver)
		c.expectAfter(t, hold-time.Second, failedOver)
		c.expectAfter(t, time.Second, home)
	}
	for _, seconds := range []time.Duration{2, 4, 8, 16, 32, 60, 60} {
		restart(seconds * time.Second)
	}
	c.expectAfter(t, stableAfter, home)
	restart(minHold)
	for node, want := range []bool{false, true, false} {
		if got := c.trackers[node].Current().AcceptsWrites(StandbyPort); got != want {
			t.Errorf("standby port %d accepts writes: %t", node, got)
		}
	}
}

func TestShardDoesNotReturnToAnUnhealthyNode(t *testing.T) {
	t.Parallel()
	c := newCluster(3)
	c.expect(t, home)
	for range 5 {
		c.beats[0].Serving = false
		c.expect(t, failedOver)
		c.beats[0].Serving = true
		c.expectAfter(t, minHold/2, failedOver)
	}
	c.beats[0].Slow = true
	c.expectAfter(t, maxHold, failedOver)
	c.beats[1].Slow = true // The standby is no better.
	c.expectAfter(t, minHold, home)
}

func TestNodesFollowAStandbyThatKeepsTheShard(t *testing.T) {
	t.Parallel()
	c := newCluster(3)
	c.beats[1].TookOver = "a"
	for _, node := range []int{0, 2, 0, 2} {
		c.now = c.now.Add(maxHold)
		c.step(node, c.beats)
		if got := c.trackers[node].Current().Shards[0].Master.Addr; got != "B" {
			t.Errorf("node %d names %s", node, got)
		}
	}
}
