//go:build !race

package topology

import (
	"errors"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/test/testkit/simnet"
)

func TestChangesCompleteWhileMembersAreAlwaysDown(t *testing.T) {
	if testing.Short() && os.Getenv(simnet.ModeVariable) == "" {
		t.Skip("it simulates many rebalances")
	}
	inWorld(t, func(w *world) { simulateChurn(w, 100, 128, 6*time.Second) })
}

// simulateChurn makes each kind of change while a changing 1 % of the members is down.
func simulateChurn(w *world, size, partitions int, outage time.Duration) {
	replaceAfter, forgetAfter, limit := 2*outage, 4*outage, 10*outage
	w.change = func(c *Config) { c.ReplaceAfter, c.ForgetAfter = replaceAfter, forgetAfter }
	f := newFleet(w, size, partitions)
	f.outages, f.outage = size/100, outage
	f.seconds(2)

	f.join("new")
	f.seconds(4)
	if f.up(f.members[0]) {
		f.swap(f.members[0])
	}
	f.converge("a join during which the relay fails", limit)

	for _, name := range []string{"a", "m", "z"} { // the first becomes the relay
		f.join(name)
	}
	f.converge("three joins", limit)

	leaver := f.retire()
	k, left := f.places[leaver].keeper, make(chan error, 1)
	go func() { left <- k.Leave(w.t.Context(), ChangeOptions{}) }()
	f.converge("a leave", limit)
	for began := time.Now(); len(left) == 0; f.second() {
		if time.Since(began) > limit {
			w.t.Fatal("the node that left is still needed")
		}
	}
	if err := <-left; err != nil {
		w.t.Fatal(err)
	}
	f.kill(leaver)

	f.kill(f.retire())
	f.join("replacement")
	f.converge("a join that replaces a failed member", limit)

	f.kill(f.retire())
	f.converge("the removal of a failed member", forgetAfter+limit)

	f.weights[f.down[0]] = 2
	f.converge("a new weight", steadyAfter+limit)

	f.outages = 0
	f.swap("")
	f.converge("the return of all members", time.Minute)
}

func TestOnlyAnOutageHoldsUpChangesInALargeCluster(t *testing.T) {
	inWorld(t, func(w *world) {
		w.change = func(c *Config) { c.ReplaceAfter = time.Second }
		f := newFleet(w, 100, 16)
		k, down := f.places["n0000"].keeper, []string{"n0010", "n0020", "n0030"}
		for _, name := range down {
			f.kill(name)
		}
		f.join("new")
		f.seconds(5)
		if err := k.MayLeave(); k.State().Version() != 1 || !errors.Is(err, ErrBlocked) {
			t.Fatalf("with 3 %% down, the ring has version %d, and a leave gets %v", k.State().Version(), err)
		}
		f.restart(down[0])
		f.seconds(5)
		if s := k.State(); s.Settled() || len(s.Ring.Members()) != 101 {
			t.Fatalf("with 2 %% down, the ring has %d members, settled=%v", len(s.Ring.Members()), s.Settled())
		}
	})
}

// joinCost is what the topology code sends for one join.
type joinCost struct {
	bytes, messages int // in total
	median          int // the bytes that a member receives
	gossiped        int // the members that announce the new version to all
	compared        int // partitions, summed over the nodes
}

func measureJoin(t *testing.T, size int) (cost joinCost) {
	simnet.Run(t, func(t *testing.T) {
		w := newWorld(t)
		defer w.stopAll()
		f := newFleet(w, size, 512)
		received := make(map[string]int)
		w.mu.Lock()
		w.tap = func(to string, message []byte) {
			received[to] += len(message)
			cost.bytes += len(message)
			cost.messages++
		}
		w.mu.Unlock()
		f.join("new")
		f.converge("the join", time.Minute)
		w.stopAll()
		var bytes []int
		for name, p := range w.places {
			bytes = append(bytes, received[name])
			cost.compared += len(p.data.compared)
			if p.facts.Ring > 1 {
				cost.gossiped++
			}
		}
		slices.Sort(bytes)
		cost.median = bytes[size/2]
	})
	t.Logf("%d nodes: %+v", size, cost)
	return cost
}

func TestJoinTrafficIsLinear(t *testing.T) {
	t.Parallel()
	small, large := measureJoin(t, 30), measureJoin(t, 120)
	if large.bytes > 5*small.bytes || large.messages > 5*small.messages || 2*large.median > 3*small.median {
		t.Errorf("four times the nodes cost %+v, up from %+v", large, small)
	}
	if large.gossiped > small.gossiped+1 || large.compared > small.compared {
		t.Errorf("more nodes gossip or compare more: %+v, up from %+v", large, small)
	}
}
