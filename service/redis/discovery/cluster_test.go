package discovery

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestFirstNodeKeepsServingWhenOthersJoin(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		members := []Member{{Name: "a", Up: true}}
		s := NewSentinel(SentinelConfig{Name: "a", Members: func() []Member { return members }})
		servesAfter := func(d time.Duration) bool {
			for range d / interval {
				time.Sleep(interval)
				s.beat(true)
			}
			return s.beats["a"].Serving
		}
		servesAfter(2 * s.timeout())
		members = append(members, Member{Name: "b", Up: true}, Member{Name: "c", Up: true})
		if !servesAfter(interval) {
			t.Error("it is isolated before it has called the new members")
		}
		if servesAfter(2 * s.timeout()) {
			t.Error("it still serves although they never answer")
		}
	})
}

// A view in which only this node serves would divide the slots again.
func TestClusterViewEndsWithTheMajority(t *testing.T) {
	t.Parallel()
	simulate(t, 3, func(c *cluster) {
		for name, s := range c.nodes {
			s.mu.Lock()
			s.cfg.Cluster.Main = name + ":7000"
			s.mu.Unlock()
		}
		observer := c.nodes["n0"]
		observer.ClusterView()
		time.Sleep(5 * time.Second)
		if nodes := observer.ClusterView().Nodes; len(nodes) != 3 {
			c.t.Fatalf("the view has %+v", nodes)
		}
		c.isolate("n0")
		otherServes := func(n ClusterNode) bool { return n.Name != "n0" && n.Serving }
		for range 200 {
			time.Sleep(interval / 20)
			if nodes := observer.ClusterView().Nodes; len(nodes) > 0 && !slices.ContainsFunc(nodes, otherServes) {
				c.t.Fatalf("without a majority, the view has %+v", nodes)
			}
		}
	})
}
