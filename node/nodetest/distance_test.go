package nodetest

import (
	"slices"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/test/testkit/roundtrips"
	"github.com/thunderdb/thunderdb/test/testkit/simnet"
)

func TestConcurrentRequestsDoNotWaitForEachOthersRoundTrips(t *testing.T) {
	t.Parallel()
	Bubble(t, func(t *testing.T) {
		c := newTripCluster(t, tripLayout{roundTrip: 2 * time.Millisecond})
		load := roundtrips.Load{Clients: 100, Each: 10}
		c.expectAtMost(1.15, "GET", load)
		c.expectAtMost(2, "SET", load)
		c.expectAtMost(3.05, "INCR", load)
	})
}

func TestReadsFollowTheNearestReplica(t *testing.T) {
	t.Parallel()
	Bubble(t, func(t *testing.T) {
		const near, far = 2 * time.Millisecond, 20 * time.Millisecond
		c := newTripCluster(t, tripLayout{roundTrip: near, far: far})
		c.expectAtMost(1.15, "GET", roundtrips.Load{Clients: 100, Each: 5, Nodes: []int{0, 1}})

		c.setLinks("n3", Transit{Delay: near / 2})
		c.setLinks("n2", Transit{Delay: far / 2})
		c.Pass(35 * time.Second)
		c.expectAtMost(1.15, "GET", roundtrips.Load{Clients: 2, Each: 20, Nodes: []int{0, 2}})
	})
}

// The jitter on the link to n3 lets a key's next round overtake the previous one.
func TestOvertakenWritesNeedNoRepair(t *testing.T) {
	t.Parallel()
	Bubble(t, func(t *testing.T) {
		c := newTripCluster(t, tripLayout{roundTrip: 2 * time.Millisecond, far: 20 * time.Millisecond})
		c.setLinks("n3", Transit{Delay: 10 * time.Millisecond, Jitter: 15 * time.Millisecond})
		c.Pass(5 * time.Second) // The executors release their keys.
		for _, key := range []string{"a", "b", "c", "d", "e", "f"} {
			conn := c.dial(c.coordinatorOf(key, "n1"))
			defer conn.close()
			for range 5 {
				for _, command := range [][]string{{"DEL", key}, {"INCR", key}, {"INCR", key}, {"SET", key, "1"}, {"SETNX", key, "2"}} {
					if reply := conn.pipeline(command)[0]; failed(reply) {
						t.Fatalf("%v: %s", command, reply)
					}
				}
			}
			c.Pass(200 * time.Millisecond)
			if err := c.CheckSame(); err != nil {
				t.Fatal(err)
			}
			if !c.Node("n3").Upkeep().OldestPromise.IsZero() {
				t.Fatalf("n3 has kept a promise for %s", key)
			}
		}
	})
}

// countDistance records whether a run of the search has exercised the paths for near or for distant nodes.
func (s *search) countDistance() {
	if slices.ContainsFunc(s.Live(), func(name string) bool { return s.process(name).layer.Distant() }) {
		simnet.Count("had distant nodes")
	} else {
		simnet.Count("had only near nodes")
	}
}
