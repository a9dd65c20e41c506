package forecast

import (
	"fmt"
	"maps"
	"slices"

	"github.com/dustin/go-humanize/english"

	"github.com/thunderdb/thunderdb/internal/vocab/sizing"
	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/ring"
)

// Tolerance is how many nodes, or else whole zones, can be down while all keys stay available.
type Tolerance struct{ Nodes, Zones int }

// toleranceOf returns the failures that a ring tolerates in the worst case.
func toleranceOf(r *ring.Ring) Tolerance {
	spare := r.Copies() - quorum.Majority(r.Copies())
	t := Tolerance{Nodes: spare, Zones: spare}
	replicas := map[string]int{}
	var counts []int
	for p := 0; p < r.Partitions() && t.Zones > 0; p++ {
		clear(replicas)
		for _, at := range r.Replicas(p) {
			replicas[r.Members()[at].Zone]++
		}
		counts = slices.AppendSeq(counts[:0], maps.Values(replicas))
		t.Zones = min(t.Zones, largestWithin(counts, spare))
	}
	return t
}

// largestWithin returns how many of the largest counts add up to at most limit. It sorts counts.
func largestWithin(counts []int, limit int) (taken int) {
	slices.Sort(counts)
	for _, count := range slices.Backward(counts) {
		limit -= count
		if limit < 0 {
			break
		}
		taken++
	}
	return taken
}

func (f *Forecast) warnings(next *ring.Ring) []string {
	var out []string
	if f.After.Nodes == 0 {
		out = append(out, fmt.Sprintf("no failure will be tolerated: with %s of each key, keys are unavailable whenever a member is down",
			english.Plural(next.Copies(), "replica", "")))
	}
	for _, flaw := range ZoneFlaws(next) {
		out = append(out, "afterwards, "+flaw.What)
	}
	for _, n := range f.With(Fits, Tight) {
		if n.Final > n.Used && float64(n.Final) > sizing.NearlyFull*float64(n.Total) {
			out = append(out, fmt.Sprintf("the store of %s will be about %d%% full", n.Name, 100*n.Final/n.Total))
		}
	}
	return out
}
