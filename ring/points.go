package ring

import (
	"maps"
	"math/bits"
	"slices"
	"strconv"
	"sync"

	"github.com/serialx/hashring"
)

// Members and partitions are placed on a consistent-hashing circle by the hashring library's hash function.
// Each member has many points on the circle, and each partition has one position.
//
// More points make the members' shares of the circle more equal. Evenly spaced positions make the number of
// partitions in an arc proportional to its length. As a result fewer members reach their caps (see table.go),
// and a membership change moves little more data than necessary. With 100 members and one replica, a join moves
// on average 1.3 times the ideal share, compared with 1.4 times for random positions.
const (
	// pointsPerWeight is how many points a member has for each unit of weight.
	pointsPerWeight = 160
	// maxPoints limits the total number of points, and thus the time to build a ring with many or heavily
	// weighted members. Every member's points are halved until the total fits. Each halving moves a large share
	// of the partitions. The first happens when the total weight exceeds 512.
	maxPoints = 512 * pointsPerWeight
)

// circle is a consistent-hashing circle. It finds the members nearest to a partition.
type circle struct {
	ring   *hashring.HashRing
	index  map[string]int // member index by name
	places []string       // the lookup key of each partition
}

// newCircle places the members on a circle, each with a number of points proportional to its weight.
func newCircle(members []Member, weights []uint64, partitions int) *circle {
	c := &circle{index: make(map[string]int, len(members))}
	halvings := 0
	for sum(weights)*pointsPerWeight>>halvings > maxPoints {
		halvings++
	}
	points := make(map[string]int, len(members))
	for i, m := range members {
		c.index[m.Name] = i
		points[m.Name] = max(1, int(weights[i]*pointsPerWeight>>halvings))
	}
	c.ring = hashring.NewWithWeights(points)
	c.places = placesOf(c.ring, partitions)
	return c
}

// placesCache caches the result of places for each partition count. The result does not depend on the members,
// and takes longer to compute than the rest of a ring.
var placesCache sync.Map

func placesOf(ring *hashring.HashRing, partitions int) []string {
	if found, ok := placesCache.Load(partitions); ok {
		return found.([]string)
	}
	found := places(ring, partitions)
	placesCache.Store(partitions, found)
	return found
}

// places returns a lookup key for each partition, chosen so that the keys' hashes are evenly spaced. It divides
// the circle into one segment per partition, and picks the smallest number that hashes into each segment.
func places(ring *hashring.HashRing, partitions int) []string {
	out := make([]string, partitions)
	for n, left := 0, partitions; left > 0; n++ {
		key := strconv.Itoa(n)
		hash := ring.GenKey(key).(*hashring.Int64PairHashKey)
		if at, _ := bits.Mul64(uint64(hash.High), uint64(partitions)); out[at] == "" {
			out[at] = key
			left--
		}
	}
	return out
}

// nearest returns the k members nearest to a partition, the nearest first. k
// is at most the number of members.
func (c *circle) nearest(partition, k int) []int {
	// GetNodes returns nothing if there are fewer than k members.
	names, _ := c.ring.GetNodes(c.places[partition], k)
	return c.indexes(names)
}

// order returns all members in their order on a second circle, on which each has one point.
// A member that joins or leaves does not change the order of the others.
func (c *circle) order() []int {
	names, _ := hashring.New(slices.Sorted(maps.Keys(c.index))).GetNodes("", len(c.index))
	return c.indexes(names)
}

// hashes returns the ring's hash of each member's name.
func (c *circle) hashes() []uint64 {
	out := make([]uint64, len(c.index))
	for name, m := range c.index {
		out[m] = uint64(c.ring.GenKey(name).(*hashring.Int64PairHashKey).High)
	}
	return out
}

func (c *circle) indexes(names []string) []int {
	out := make([]int, len(names))
	for i, name := range names {
		out[i] = c.index[name]
	}
	return out
}
