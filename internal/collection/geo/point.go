// Package geo maps positions on the Earth to the scores of a sorted set, as Redis does, and finds the
// members in an area. A score is a Z-order code: the bits of a grid's column and row, interleaved.
package geo

import "math"

const (
	maxLon, maxLat = 180, 85.05112878 // the limits of the Web Mercator projection
	earthRadius    = 6372797.560856   // in meters

	// gridSize is the number of rows and of columns. The upper limits of the coordinates get one more.
	gridSize = 1 << 26
	// gridEnd is above the codes within the grid, and codeEnd above those on its upper limits.
	gridEnd, codeEnd = gridSize * gridSize, 4 * gridSize * gridSize

	degree = math.Pi / 180
)

// Point is a position in degrees.
type Point struct{ Lon, Lat float64 }

// Valid reports whether a point has a score.
func (p Point) Valid() bool { return math.Abs(p.Lon) <= maxLon && math.Abs(p.Lat) <= maxLat }

// Score returns the score of a valid point.
func (p Point) Score() float64 {
	return float64(interleave(index(p.Lon, maxLon), index(p.Lat, maxLat)))
}

// FromScore returns the center of a score's grid cell. A score that no point has counts as 0.
func FromScore(score float64) Point {
	var code uint64
	if score >= 0 && score < codeEnd {
		code = uint64(score)
	}
	return Point{middle(evenBits(code>>1), maxLon), middle(evenBits(code), maxLat)}
}

// Geohash returns the standard geohash of 11 characters. The last is always 0, because a score has only 52 bits.
func (p Point) Geohash() []byte {
	const alphabet = "0123456789bcdefghjkmnpqrstuvwxyz"
	text := []byte("00000000000")
	for i, code := 9, interleave(index(p.Lon, maxLon), index(p.Lat, 90))>>2; i >= 0; i, code = i-1, code>>5 {
		text[i] = alphabet[code%32]
	}
	return text
}

// Distance returns the great-circle distance between two points, in meters.
func Distance(a, b Point) float64 {
	north := math.Sin((b.Lat - a.Lat) * degree / 2)
	east := math.Sin((b.Lon - a.Lon) * degree / 2)
	haversine := north*north + math.Cos(a.Lat*degree)*math.Cos(b.Lat*degree)*east*east
	return 2 * earthRadius * math.Asin(math.Sqrt(min(1, haversine)))
}

// index returns the row or column of a coordinate whose range is from -limit to limit.
func index(degrees, limit float64) int64 {
	return int64(math.Floor((degrees + limit) / (2 * limit) * gridSize))
}

// middle is the inverse of index.
func middle(i int64, limit float64) float64 {
	// The conversion forbids a fused multiply-add, so that all CPUs agree.
	edge := func(i int64) float64 { return float64(float64(i)/gridSize*(2*limit)) - limit }
	return min(limit, (edge(i)+edge(i+1))/2)
}

// bitGroups[i] selects every other group of 2^i bits.
var bitGroups = [...]uint64{0x5555555555555555, 0x3333333333333333, 0x0f0f0f0f0f0f0f0f, 0x00ff00ff00ff00ff, 0x0000ffff0000ffff, 0x00000000ffffffff}

func interleave(column, row int64) uint64 { return spread(column)<<1 | spread(row) }

// spread moves bit i of n to bit 2i.
func spread(n int64) uint64 {
	bits := uint64(n)
	for i := len(bitGroups) - 2; i >= 0; i-- {
		bits = (bits | bits<<(1<<i)) & bitGroups[i]
	}
	return bits
}

// evenBits is the inverse of spread.
func evenBits(bits uint64) int64 {
	bits &= bitGroups[0]
	for i, mask := range bitGroups[1:] {
		bits = (bits | bits>>(1<<i)) & mask
	}
	return int64(bits)
}
