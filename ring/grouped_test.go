package ring_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/thunderdb/thunderdb/ring"
)

// eachCluster calls check with the same members in both layouts.
func eachCluster(t *testing.T, check func(t *testing.T, scattered, grouped *ring.Ring)) {
	for _, s := range shapes {
		for _, c := range []struct{ members, replicas int }{{4, 3}, {7, 2}, {7, 5}, {12, 3}, {20, 3}} {
			t.Run(fmt.Sprintf("%s/members=%d/replicas=%d", s.name, c.members, c.replicas), func(t *testing.T) {
				t.Parallel()
				rec := s.record(rand.New(rand.NewPCG(11, 11)), ring.Scattered, c.members, c.replicas)
				scattered := build(t, rec)
				rec.Layout = ring.Grouped
				check(t, scattered, build(t, rec))
			})
		}
	}
}

func TestGroupedKeepsOwnersAndBalance(t *testing.T) {
	t.Parallel()
	eachCluster(t, func(t *testing.T, scattered, grouped *ring.Ring) {
		for p := range grouped.Partitions() {
			if got, want := grouped.Replicas(p)[0], scattered.Replicas(p)[0]; got != want {
				t.Fatalf("partition %d is owned by %d, want %d", p, got, want)
			}
		}
		// Both have the same caps, but Grouped fills more members up to them.
		if got, want := imbalance(grouped), 1.07*imbalance(scattered); got > want {
			t.Errorf("the fullest member holds %.3f of its share, want at most %.3f", got, want)
		}
	})
}

func TestGroupedOwnersHaveFewFollowers(t *testing.T) {
	t.Parallel()
	for _, s := range shapes {
		for _, replicas := range []int{2, 3, 5} {
			const members = 30
			followers, _ := fanOut(build(t, s.record(rand.New(rand.NewPCG(12, 12)), ring.Grouped, members, replicas)))
			most := float64(replicas-1) + 0.7
			switch {
			case s.name == uniform.name:
				most = float64(replicas-1) + 0.1
			case s.name == "unequal-zones" && replicas == 2: // half of the members must follow all others
				most = 4
			}
			total := 0
			for _, count := range followers {
				total += count
			}
			if mean := float64(total) / members; mean > most {
				t.Errorf("%s, %d replicas: owners have %.2f followers, want at most %.1f", s.name, replicas, mean, most)
			}
		}
	}
}

func TestFollowersShareTheWorkOfAFailedOwner(t *testing.T) {
	t.Parallel()
	r := build(t, uniform.record(rand.New(rand.NewPCG(13, 13)), ring.Grouped, 12, 3))
	if got := busiestSurvivor(r); got > 1.7 {
		t.Errorf("one failure multiplies a member's load by %.2f, want about 1.5", got)
	}
}

// The partitions that a joining member owns also move to its followers, so with three replicas
// the least that it can move is about 5/3 of its share.
func TestGroupedJoinMovesLittle(t *testing.T) {
	t.Parallel()
	for i, most := range []float64{1.8, 3} {
		const members, sets = 12, 5
		random := rand.New(rand.NewPCG(14, 14))
		ratio := 0.0
		for range sets {
			rec := shapes[i].record(random, ring.Grouped, members+1, 3)
			after := build(t, rec)
			rec.Members = rec.Members[:members]
			ratio += float64(gained(build(t, rec), after)) / fairShare(after, members) / sets
		}
		if ratio > most {
			t.Errorf("%s: a join moves %.2f of the ideal share, want at most %.1f", shapes[i].name, ratio, most)
		}
	}
}

func TestLayoutsAreEqualWithoutAChoiceOfFollowers(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ members, replicas int }{{3, 3}, {2, 3}, {5, 1}} {
		rec := named(rand.New(rand.NewPCG(15, 15)), c.members, c.replicas)
		scattered := build(t, rec)
		rec.Layout = ring.Grouped
		grouped := build(t, rec)
		for p := range rec.Partitions {
			if !slices.Equal(scattered.Replicas(p), grouped.Replicas(p)) {
				t.Fatalf("%+v: partition %d moves from %v to %v", c, p, scattered.Replicas(p), grouped.Replicas(p))
			}
		}
	}
}

func TestParseLayout(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]ring.Layout{"scattered": ring.Scattered, "grouped": ring.Grouped} {
		if got, err := ring.ParseLayout(name); got != want || err != nil {
			t.Errorf("ParseLayout(%q) = %v, %v", name, got, err)
		}
	}
	for _, name := range []string{"", "Grouped", "striped"} {
		if got, err := ring.ParseLayout(name); err == nil {
			t.Errorf("ParseLayout(%q) = %v, want an error", name, got)
		}
	}
}

func TestUngroupedMembersJoinWithoutFillingOthers(t *testing.T) {
	t.Parallel()
	for _, s := range shapes {
		const members = 12
		all := s.record(rand.New(rand.NewPCG(17, 17)), ring.Grouped, members+2, 3)
		rec := all
		rec.Members = all.Members[:members]
		before := build(t, rec)
		for _, joining := range all.Members[members:] {
			rec.Members = all.Members[:len(rec.Members)+1]
			rec.Ungrouped = append(rec.Ungrouped, joining.Name)
			after := build(t, rec)
			// A full store has a sixteenth of headroom.
			if growth := transferOf(before, after).growth; growth > 1.0/16 {
				t.Errorf("%s: a member receives another %.1f %%", s.name, 100*growth)
			}
			for m := range before.Members() {
				if s.name == uniform.name && after.Held(m) >= before.Held(m) {
					t.Errorf("member %d goes from %d to %d partitions", m, before.Held(m), after.Held(m))
				}
			}
			before = after
		}
	}
}
