package discovery

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestClusterPortsSurviveARelayByAnOlderRelease(t *testing.T) {
	t.Parallel()
	ports := clusterBeat{ClusterAddrs: ClusterAddrs{Main: "b:7000", Standby: "b:17000"}}
	s := NewSentinel(SentinelConfig{Name: "a"})
	for i, step := range []struct {
		received beat
		want     clusterBeat
	}{
		{beat{Boot: 1, Seq: 1}, clusterBeat{}},
		{beat{Boot: 1, Seq: 1, Cluster: ports}, ports},
		{beat{Boot: 1, Seq: 2}, ports},
		{beat{Boot: 2, Seq: 1}, clusterBeat{}}, // The node has restarted without the ports.
	} {
		s.merge(&message{Beats: map[string]beat{"b": step.received}}, time.Unix(int64(i), 0))
		if got := s.beats["b"].Cluster; got != step.want {
			t.Errorf("step %d: got %+v, want %+v", i, got, step.want)
		}
	}
}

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
