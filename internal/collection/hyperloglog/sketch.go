// Package hyperloglog estimates the number of distinct elements. It uses the string format, hash
// function and estimator of Redis, so values can be copied either way and counts agree.
package hyperloglog

import (
	"encoding/binary"
	"math"
	"math/bits"
)

const (
	indexBits = 14
	registers = 1 << indexBits
	rankBits  = 64 - indexBits // the bits of a hash that determine a register's value
)

// Sketch is a decoded HyperLogLog. The zero value is empty.
type Sketch struct {
	ranks [registers]uint8
	dense bool // a dense value was merged; it never becomes sparse again
}

// Add counts an element, and reports whether that changed the sketch.
func (s *Sketch) Add(element []byte) bool {
	hash := murmur64A(element)
	index := hash % registers
	rank := uint8(bits.TrailingZeros64(hash>>indexBits|1<<rankBits) + 1)
	if rank <= s.ranks[index] {
		return false
	}
	s.ranks[index] = rank
	return true
}

// Count returns the estimate of Otmar Ertl's "New cardinality estimation algorithms for HyperLogLog
// sketches" (2017). Its standard error is 0.81%.
func (s *Sketch) Count() int64 {
	var histogram [1 << denseBits]int
	for _, rank := range &s.ranks {
		histogram[rank]++
	}
	z := registers * tau(1-float64(histogram[rankBits+1])/registers)
	for rank := rankBits; rank > 0; rank-- {
		z = (z + float64(histogram[rank])) / 2
	}
	z += registers * sigma(float64(histogram[0])/registers)
	estimate := math.Round(registers * registers / (2 * math.Ln2) / z)
	if estimate >= math.MaxInt64 {
		return math.MaxInt64
	}
	return int64(estimate)
}

// sigma corrects for the fraction x of registers that are zero.
func sigma(x float64) float64 {
	if x == 1 {
		return math.Inf(1)
	}
	sum := x
	for weight, previous := 1.0, -1.0; sum != previous; weight *= 2 {
		x *= x
		previous = sum
		sum += x * weight
	}
	return sum
}

// tau corrects for the fraction 1-x of registers that are saturated.
func tau(x float64) float64 {
	if x == 0 {
		return 0
	}
	sum := 1 - x
	for weight, previous := 0.5, -1.0; sum != previous; weight /= 2 {
		x = math.Sqrt(x)
		previous = sum
		sum -= (1 - x) * (1 - x) * weight
	}
	return sum / 3
}

// murmur64A is Austin Appleby's MurmurHash64A, with the seed that Redis uses.
func murmur64A(data []byte) uint64 {
	const seed, multiplier, shift = 0xadc83b19, 0xc6a4a7935bd1e995, 47
	mix := func(n uint64) uint64 { return n ^ n>>shift }
	hash := seed ^ uint64(len(data))*multiplier
	for ; len(data) >= 8; data = data[8:] {
		hash = (hash ^ mix(binary.LittleEndian.Uint64(data)*multiplier)*multiplier) * multiplier
	}
	if len(data) > 0 {
		var tail [8]byte
		copy(tail[:], data)
		hash = (hash ^ binary.LittleEndian.Uint64(tail[:])) * multiplier
	}
	return mix(mix(hash) * multiplier)
}
