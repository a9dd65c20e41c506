package ring_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/thunderdb/thunderdb/ring"
)

var layouts = []ring.Layout{ring.Scattered, ring.Grouped}

// shape is a kind of cluster. Members get the zones and weights in turn.
type shape struct {
	name    string
	zones   string // one letter per zone
	weights []int
}

var (
	uniform = shape{"uniform", "a", []int{1}}
	shapes  = []shape{
		uniform,
		{"equal-zones", "abc", []int{1}},
		{"unequal-zones", "abcaba", []int{1}},
		{"five-zones", "abcde", []int{1}},
		{"weights", "a", []int{1, 2, 4}},
	}
)

// record returns a record of this shape with random names.
func (s shape) record(random *rand.Rand, layout ring.Layout, members, replicas int) ring.Record {
	rec := named(random, members, replicas)
	rec.Layout = layout
	for i := range rec.Members {
		rec.Members[i].Zone = string(s.zones[i%len(s.zones)])
		rec.Members[i].Weight = s.weights[i%len(s.weights)]
	}
	return rec
}

// fanOut counts the distinct followers of each member, and the distinct owners that it follows.
func fanOut(r *ring.Ring) (followers, owners []int) {
	followers = make([]int, len(r.Members()))
	owners = make([]int, len(r.Members()))
	seen := map[[2]int]bool{}
	for p := range r.Partitions() {
		owner := r.Replicas(p)[0]
		for _, m := range r.Replicas(p)[1:] {
			if link := [2]int{owner, m}; !seen[link] {
				seen[link] = true
				followers[owner]++
				owners[m]++
			}
		}
	}
	return followers, owners
}

// imbalance returns the highest ratio of what a member holds to its share by weight.
func imbalance(r *ring.Ring) float64 {
	highest := 0.0
	for m := range r.Members() {
		highest = max(highest, float64(r.Held(m))/fairShare(r, m))
	}
	return highest
}

// busiestSurvivor returns the highest factor by which one failure multiplies the partitions that another member coordinates.
func busiestSurvivor(r *ring.Ring) float64 {
	inherited := map[[2]int]int{}
	for p := range r.Partitions() {
		inherited[[2]int(r.Replicas(p))]++
	}
	highest := 1.0
	for link, count := range inherited {
		highest = max(highest, 1+float64(count)/float64(r.Owned(link[1])))
	}
	return highest
}

// twoFailures returns the share of all pairs of members whose failure leaves a partition without a
// majority, and the mean share of the partitions that such a pair makes unavailable.
func twoFailures(r *ring.Ring) (pairs, partitions float64) {
	if r.Copies()-2 >= r.Majority(0) {
		return 0, 0
	}
	harmful, unavailable := map[[2]int]bool{}, 0
	for p := range r.Partitions() {
		replicas := r.Replicas(p)
		for i, a := range replicas {
			for _, b := range replicas[:i] {
				harmful[[2]int{min(a, b), max(a, b)}] = true
				unavailable++
			}
		}
	}
	n := len(r.Members())
	return float64(len(harmful)) / float64(n*(n-1)/2), float64(unavailable) / float64(len(harmful)*r.Partitions())
}

// transfer describes the data that a rebalance copies.
type transfer struct {
	sources, targets int
	// growth is the most that a member of both rings receives, relative to what it held. It
	// deletes nothing until the rebalance is complete.
	growth float64
}

func transferOf(from, to *ring.Ring) transfer {
	sources, received := map[int]bool{}, map[string]int{}
	for p := range to.Partitions() {
		for _, name := range names(to, p) {
			if from.Holds(p, from.Index(name)) {
				continue
			}
			received[name]++
			for _, m := range from.Replicas(p) {
				if to.Index(from.Members()[m].Name) >= 0 {
					sources[m] = true
				}
			}
		}
	}
	out := transfer{sources: len(sources), targets: len(received)}
	for i, m := range from.Members() {
		out.growth = max(out.growth, float64(received[m.Name])/float64(from.Held(i)))
	}
	return out
}

// fairShare returns how many replicas the member at an index would hold by its weight.
func fairShare(r *ring.Ring, member int) float64 {
	weights := 0
	for _, m := range r.Members() {
		weights += m.Weight
	}
	return float64(r.Copies()*r.Partitions()*r.Members()[member].Weight) / float64(weights)
}

// BenchmarkLayout reports the placement figures in docs/design/topology.md. Each iteration draws a
// cluster, and the figures are means over these clusters, except for those named max.
func BenchmarkLayout(b *testing.B) {
	for _, s := range shapes {
		for _, replicas := range []int{2, 3, 5} {
			for _, members := range []int{3, 6, 12, 30, 100} {
				for _, layout := range layouts {
					b.Run(fmt.Sprintf("%s/replicas=%d/members=%d/%s", s.name, replicas, members, layout), func(b *testing.B) {
						measureLayout(b, s, layout, members, replicas)
					})
				}
			}
		}
	}
}

func measureLayout(b *testing.B, s shape, layout ring.Layout, members, replicas int) {
	random := rand.New(rand.NewPCG(4, uint64(members)))
	sums, highest := map[string]float64{}, map[string]float64{}
	for b.Loop() {
		rec := s.record(random, layout, members+1, replicas)
		joined := build(b, rec)
		rec.Members = rec.Members[:members]
		r := build(b, rec)
		rec.Members = rec.Members[1:]
		left := build(b, rec)

		followers, owners := fanOut(r)
		for m, count := range followers {
			sums["followers"] += float64(count) / float64(members)
			sums["followers-by-traffic"] += float64(count*r.Owned(m)) / float64(r.Partitions())
		}
		highest["max-followers"] = max(highest["max-followers"], float64(slices.Max(followers)))
		highest["max-followed"] = max(highest["max-followed"], float64(slices.Max(owners)))
		highest["max-imbalance"] = max(highest["max-imbalance"], imbalance(r))

		sums["join/ideal"] += float64(gained(r, joined)) / fairShare(joined, members)
		sums["join-growth-%"] += 100 * transferOf(r, joined).growth
		sums["leave/ideal"] += float64(gained(r, left)) / fairShare(r, 0)
		rebuild := transferOf(r, left)
		sums["leave-growth-%"] += 100 * rebuild.growth
		sums["sources"] += float64(rebuild.sources)
		sums["targets"] += float64(rebuild.targets)

		pairs, partitions := twoFailures(r)
		sums["harmful-pairs-%"] += 100 * pairs
		sums["unavailable-%"] += 100 * partitions
		sums["survivor-load"] += busiestSurvivor(r)
	}
	for unit, sum := range sums {
		b.ReportMetric(sum/float64(b.N), unit)
	}
	for unit, value := range highest {
		b.ReportMetric(value, unit)
	}
}
