package ring

import (
	"slices"
)

// maxWeight is the largest weight that is used at full precision. If any weight exceeds it, all weights are
// halved until they fit.
const maxWeight = 1 << 16

// scaledWeights returns the members' weights, scaled to the range from 1 to maxWeight.
func scaledWeights(members []Member) []uint64 {
	greatest := 0
	for _, m := range members {
		greatest = max(greatest, m.Weight)
	}
	shift := 0
	for greatest>>shift > maxWeight {
		shift++
	}
	weights := make([]uint64, len(members))
	for i, m := range members {
		weights[i] = max(1, uint64(m.Weight)>>shift)
	}
	return weights
}

// unit represents one partition in the fixed-point numbers used for shares. Unlike floating point, these give
// the same result on every machine.
const unit = 1 << 16

// ownerCaps returns how many partitions each member may own.
func ownerCaps(weights []uint64, partitions int) []uint64 {
	all := uint64(partitions) * unit
	return caps(shares(all, weights, slices.Repeat([]uint64{all}, len(weights))))
}

// replicaCaps returns the maximum number of partitions that each member should hold, including those it owns.
// Replicas are spread across zones, so the members of a zone with little total weight may have to hold more
// than their weights suggest.
func replicaCaps(weights []uint64, zones []int, partitions, replicas int) []uint64 {
	count := slices.Max(zones) + 1
	zoneWeights := make([]uint64, count)
	members := make([][]int, count)
	for m, zone := range zones {
		zoneWeights[zone] += weights[m]
		members[zone] = append(members[zone], m)
	}
	sizes := make([]int, count)
	for zone := range members {
		sizes[zone] = len(members[zone])
	}
	out := make([]uint64, len(weights))
	for zone, total := range shareZones(zoneWeights, sizes, partitions, replicas) {
		theirs := make([]uint64, sizes[zone])
		for i, m := range members[zone] {
			theirs[i] = weights[m]
		}
		limits := slices.Repeat([]uint64{uint64(partitions) * unit}, sizes[zone])
		for i, limit := range caps(shares(total, theirs, limits)) {
			out[members[zone][i]] = limit
		}
	}
	return out
}

// shareZones returns each zone's share of all replicas, in fixed point (see unit). A partition's replicas are
// assigned in rounds, one to each zone that still has an unused member. If the last round has more zones than
// replicas, the zones share those replicas by weight.
func shareZones(weights []uint64, sizes []int, partitions, replicas int) []uint64 {
	out := make([]uint64, len(weights))
	limits := make([]uint64, len(weights))
	for round := 0; replicas > 0; round++ {
		open := 0
		for zone := range limits {
			limits[zone] = 0
			if sizes[zone] > round {
				limits[zone] = uint64(partitions) * unit
				open++
			}
		}
		dealt := min(open, replicas)
		for zone, share := range shares(uint64(dealt*partitions)*unit, weights, limits) {
			out[zone] += share
		}
		replicas -= dealt
	}
	return out
}

// shares divides total in proportion to weights, rounding up. A share that would exceed its limit is capped,
// and the excess is divided among the other shares.
func shares(total uint64, weights, limits []uint64) []uint64 {
	out := make([]uint64, len(weights))
	full := make([]bool, len(weights))
	for {
		var open, taken uint64
		again := false
		for i, w := range weights {
			if !full[i] {
				open += w
			}
		}
		for i, w := range weights {
			if full[i] {
				continue
			}
			out[i] = (total*w + open - 1) / open
			if out[i] >= limits[i] {
				out[i] = limits[i]
				full[i] = true
				again = true
				taken += limits[i]
			}
		}
		if !again || taken >= total {
			return out
		}
		total -= taken
	}
}

// caps converts each fair share to a maximum number of partitions. It allows 1/16 above the share, plus 3.5
// partitions because small shares vary more. With tighter caps, a membership change would move more data. With
// looser ones, a cluster of 100 members would miss the target of at most 1.15 times the fair share per member.
func caps(shares []uint64) []uint64 {
	out := make([]uint64, len(shares))
	for i, s := range shares {
		out[i] = (s + s/16 + 3*unit + unit/2) / unit
	}
	return out
}

func sum(numbers []uint64) uint64 {
	var total uint64
	for _, n := range numbers {
		total += n
	}
	return total
}
