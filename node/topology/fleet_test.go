//go:build !race

package topology

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/ring"
)

const fleetCluster = "fleet"

// fleet is a world of many real keepers. To save time, they start as a cluster that is already
// confirmed, and share their gossip views and ring tables.
type fleet struct {
	*world
	rnd   *rand.Rand
	views [2]*membership.View // the latest and the one a second before; half of the nodes see each
	rings sync.Map            // by digest

	members []string // that the ring should have
	weights map[string]int
	outages int           // how many members are down at any time
	outage  time.Duration // until others take their turn
	down    []string      // those members
	swapped time.Time
}

func newFleet(w *world, size, partitions int) *fleet {
	f := &fleet{world: w, rnd: rand.New(rand.NewPCG(1, 0)), weights: map[string]int{}}
	w.acked, w.transit, w.boots = make([]int, partitions), time.Millisecond, uint64(size)
	f.views[0], f.views[1] = membership.NewView(nil), membership.NewView(nil)
	w.gossip = func(p *place) *membership.View { return f.views[p.storage%2] }

	first := ring.Record{Version: 1, Cluster: fleetCluster, Partitions: partitions, Replicas: 3}
	saved := hardState{Read: 1, Progress: map[uint64]Progress{}}
	for i := range size {
		m := ring.Member{Name: fmt.Sprintf("n%04d", i), Storage: 1001 + uint64(i), Weight: 1}
		first.Members, f.members, saved.Progress[m.Storage] = append(first.Members, m), append(f.members, m.Name), Progress{1, 1, 1}
	}
	saved.Records = []ring.Record{first}
	started := false
	w.prepare = func(p *place) {
		p.facts.Cluster, p.facts.Weight = membership.Newcomer(fleetCluster), f.weights[p.name]
		p.keeper.newRing, p.keeper.confirmed = f.newRing, !started
	}
	for _, m := range first.Members {
		p := &place{name: m.Name, storage: m.Storage, meta: w.newStore(), data: newShelf(w)}
		saved.Storage = m.Storage
		if err := (&Keeper{meta: p.meta}).save(w.t.Context(), &saved); err != nil {
			w.t.Fatal(err)
		}
		w.run(p, false)
	}
	started = true
	f.seconds(3)
	for p := range partitions {
		if !w.write(f.members[p%size], p) {
			w.t.Fatalf("cannot write partition %d", p)
		}
		// Only a bare majority keeps the write, so that a missed sync shows.
		r := w.state(f.members[0]).Ring
		if err := w.places[f.members[r.Replicas(p)[p%3]]].data.Empty(w.t.Context(), []int{p}); err != nil {
			w.t.Fatal(err)
		}
	}
	return f
}

func (f *fleet) newRing(r ring.Record) (*ring.Ring, error) {
	build, _ := f.rings.LoadOrStore(digest(&r), sync.OnceValues(func() (*ring.Ring, error) { return ring.New(r) }))
	return build.(func() (*ring.Ring, error))()
}

// second advances gossip and outages, and lets a second pass under writes to half of the
// partitions. It checks that no read can miss an acknowledged write.
func (f *fleet) second() {
	f.t.Helper()
	if f.outages > 0 && time.Since(f.swapped) >= f.outage {
		f.swap(f.pick())
	}
	f.mu.Lock()
	f.views[1] = f.views[0]
	if now := f.places[f.members[0]].instantView(); !now.Equal(f.views[0]) {
		f.views[0] = now
	}
	f.mu.Unlock()
	var writing sync.WaitGroup
	for range len(f.acked) / 16 {
		name, partition, after := f.pick(), f.rnd.IntN(len(f.acked)/2), time.Duration(f.rnd.IntN(900))*time.Millisecond
		writing.Go(func() {
			time.Sleep(after)
			f.write(name, partition)
		})
	}
	f.pass(time.Second)
	writing.Wait()
}

func (f *fleet) seconds(n int) {
	f.t.Helper()
	for range n {
		f.second()
	}
}

// pick returns a random member that is up, and not still waiting to join.
func (f *fleet) pick() string {
	for {
		if name := f.members[f.rnd.IntN(len(f.members))]; f.up(name) && f.state(name) != nil && f.state(name).Self >= 0 {
			return name
		}
	}
}

// swap stops the given member and random others, and restarts those that were down.
func (f *fleet) swap(victim string) {
	back := f.down
	for f.down = nil; len(f.down) < f.outages; victim = f.pick() {
		f.kill(victim)
		f.down = append(f.down, victim)
	}
	for _, name := range back {
		f.restart(name)
	}
	f.swapped = time.Now()
}

func (f *fleet) join(name string) {
	f.start(name, false)
	f.members = append(f.members, name)
}

// retire returns a random member that is up, and that the ring should no longer have.
func (f *fleet) retire() string {
	name := f.pick()
	f.members = slices.DeleteFunc(f.members, func(m string) bool { return m == name })
	return name
}

// converge waits until all running members have settled on one ring, with the expected members.
func (f *fleet) converge(what string, limit time.Duration) {
	f.t.Helper()
	began := time.Now()
	for f.second(); f.unsettled() != ""; f.second() {
		if time.Since(began) > limit {
			f.t.Fatalf("%s has not completed after %v: %s", what, limit, f.unsettled())
		}
	}
	f.checkQuorums()
	f.t.Logf("%s: %v", what, time.Since(began).Round(time.Second))
}

// unsettled describes a member that has not converged, or returns "".
func (f *fleet) unsettled() string {
	want := map[string]int{}
	for _, name := range f.members {
		want[name] = max(1, f.weights[name])
	}
	var first *State
	for _, name := range f.members {
		switch s := f.state(name); {
		case !f.up(name):
		case s == nil || s.Self < 0 || !s.Confirmed:
			return name + " is not a confirmed member"
		case !s.Settled():
			return fmt.Sprintf("%s waits for %d members", name, len(s.awaited()))
		case first == nil:
			first = s
		case s.digest != first.digest:
			return name + " has a different ring"
		}
	}
	got := map[string]int{}
	for _, m := range first.Ring.Members() {
		got[m.Name] = m.Weight
	}
	if !maps.Equal(got, want) {
		return fmt.Sprintf("ring %d does not have the expected members and weights", first.Version())
	}
	return ""
}

// checkQuorums checks that a majority of each partition's replicas stores its last acknowledged write.
func (f *fleet) checkQuorums() {
	f.t.Helper()
	r := f.state(f.pick()).Ring
	for p, acked := range f.acked {
		holders := 0
		for _, at := range r.Replicas(p) {
			if f.places[r.Members()[at].Name].data.get(p) >= acked {
				holders++
			}
		}
		if holders < quorum.Majority(r.Copies()) {
			f.t.Fatalf("only %d replicas of partition %d have write %d", holders, p, acked)
		}
	}
}
