package ring

import (
	"maps"
	"math/bits"
	"slices"
	"strconv"
	"sync"

	"github.com/serialx/hashring"
)

// A member has many points on the circle of the hash ring, and a partition is
// looked up at one place. Both are where the library's hash puts them. More
// points make the members' arcs more alike; places that are evenly spread make
// the count of partitions in an arc follow its length. So fewer members reach
// their caps (see table.go), and a change of members moves little besides what
// it must: measured on 100 members and one replica, a join moves 1.3 times
// the ideal share in the mean, and 1.4 times where places are anywhere.
const (
	// pointsPerWeight is how many points a member has for each unit of weight.
	pointsPerWeight = 160
	// maxPoints bounds the time to build a ring of very many or very heavy
	// members: points are halved until there are no more. That moves a good
	// part of all partitions, once, when 512 members of weight 1 are exceeded.
	maxPoints = 512 * pointsPerWeight
)

// circle answers which members are nearest to a partition.
type circle struct {
	ring   *hashring.HashRing
	index  map[string]int // name to index in the members given
	places []string       // of each partition, the key to look it up by
}

// newCircle places members of the given weights.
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

// known is the places of each number of partitions that there was a ring for: they are the same
// whoever its members are, and to find them takes longer than all the rest.
var known sync.Map

func placesOf(ring *hashring.HashRing, partitions int) []string {
	if found, ok := known.Load(partitions); ok {
		return found.([]string)
	}
	found := places(ring, partitions)
	known.Store(partitions, found)
	return found
}

// places returns a key for each partition, such that the ring's hash spreads
// them evenly: the circle is cut into as many segments as there are
// partitions, and each gets the least number that is hashed into its segment.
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
	// The library returns nothing at all where there are fewer than k.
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
