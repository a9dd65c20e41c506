package main

import (
	"math"
	"math/rand/v2"
	"slices"
)

// zipfConstant is YCSB's. The generator of math/rand needs a constant above 1.
const zipfConstant = 0.99

// zipf is a distribution of ranks, in which rank r, counted from 0, has the weight 1/(r+1)^zipfConstant.
// Element r is the sum of the weights up to and including that of rank r.
type zipf []float64

func newZipf(ranks int) zipf {
	z := make(zipf, ranks)
	sum := 0.0
	for r := range z {
		sum += math.Pow(float64(r+1), -zipfConstant)
		z[r] = sum
	}
	return z
}

// rank returns the rank at a quantile from 0 to 1.
func (z zipf) rank(quantile float64) int {
	r, _ := slices.BinarySearch(z, quantile*z[len(z)-1])
	return r
}

// A chooser returns a random key. It is safe for concurrent use.
type chooser func() string

func uniform(keys []string) chooser {
	return func() string { return pick(keys) }
}

// zipfian prefers the first keys. The keys are random, so the popular ones are scattered over the key space.
func zipfian(keys []string) chooser {
	z := newZipf(len(keys))
	return func() string { return keys[z.rank(rand.Float64())] }
}
