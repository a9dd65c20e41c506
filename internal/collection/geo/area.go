package geo

import (
	"cmp"
	"iter"
	"math"
	"math/bits"
	"slices"
)

// Area is a circle or a box around a valid point. Its sizes are in meters, and not negative.
type Area struct {
	Center        Point
	Box           bool
	Radius        float64 // of a circle
	Width, Height float64 // of a box, whose width is measured at the latitude of each point
}

// Contains reports whether a point is in the area, and if so its distance from the center.
func (a *Area) Contains(p Point) (distance float64, ok bool) {
	if a.Box && (math.Abs(p.Lat-a.Center.Lat)*degree*earthRadius > a.Height/2 || Distance(p, Point{a.Center.Lon, p.Lat}) > a.Width/2) {
		return 0, false
	}
	distance = Distance(a.Center, p)
	return distance, a.Box || distance <= a.Radius
}

// reach returns by how many degrees the coordinates of a point in the area can differ from the center's.
func (a *Area) reach() (lon, lat float64) {
	latitude := math.Abs(a.Center.Lat) * degree
	if a.Box {
		north := min(math.Pi, a.Height/2/earthRadius)
		east := min(math.Pi, a.Width/2/earthRadius)
		shortestParallel := math.Cos(min(latitude+north, maxLat*degree))
		return 2 * math.Asin(min(1, math.Sin(east/2)/shortestParallel)) / degree, north / degree
	}
	angle := min(math.Pi, a.Radius/earthRadius)
	if latitude+angle >= math.Pi/2 { // it includes a pole
		return maxLon, angle / degree
	}
	return math.Asin(min(1, math.Sin(angle)/math.Cos(latitude))) / degree, angle / degree
}

// bounds is a rectangle of the grid. Its columns wrap around at the antimeridian.
type bounds struct{ west, width, south, height int64 }

func (a *Area) bounds() bounds {
	const margin = 2 // for rounding
	lon, lat := a.reach()
	west := index(a.Center.Lon-lon, maxLon) - margin
	east := index(a.Center.Lon+lon, maxLon) + margin
	south := max(0, index(a.Center.Lat-lat, maxLat)-margin)
	north := min(gridSize, index(a.Center.Lat+lat, maxLat)+margin)
	return bounds{wrap(west), east - west, south, north - south}
}

func wrap(column int64) int64 { return column & (gridSize - 1) }

// square is a part of the grid whose codes are consecutive. Its size is a power of two.
type square struct{ column, row, size int64 }

func (s square) codes() (first, end uint64) {
	first = interleave(s.column, s.row)
	return first, first + uint64(s.size*s.size)
}

func (s square) quarter(i int64) square {
	half := s.size / 2
	return square{s.column + i/2*half, s.row + i%2*half, half}
}

func (b bounds) overlaps(s square) bool {
	east := wrap(s.column - b.west)
	return (east < b.width || east+s.size > gridSize) && s.row < b.south+b.height && s.row+s.size > b.south
}

func (b bounds) covers(s square) bool {
	return (wrap(s.column-b.west)+s.size <= b.width || b.width >= gridSize) && s.row >= b.south && s.row+s.size <= b.south+b.height
}

// roots returns four squares that cover the bounds, starting with the one that has a code.
func (b bounds) roots(code uint64) []square {
	size := min(gridSize/2, int64(1)<<bits.Len64(uint64(max(b.width, b.height))))
	roots := make([]square, 4)
	for i := range int64(4) {
		roots[i] = square{wrap(b.west+i/2*size) &^ (size - 1), (b.south + i%2*size) &^ (size - 1), size}
	}
	code &^= uint64(size*size - 1)
	slices.SortFunc(roots, func(s, t square) int {
		first, _ := s.codes()
		second, _ := t.codes()
		return cmp.Compare(first-code, second-code) // lower codes wrap around, and come last
	})
	return roots
}

// Index is a sorted set to search.
type Index struct {
	// Rank returns the number of members with a lower score.
	Rank func(score float64) int
	// Few is the number of members that are cheaper to read than to divide further.
	Few int
	// Short divides even the ranges that lie within the area, for a caller that may stop early.
	Short bool
}

// Candidates yields disjoint ranges [from, to) of ranks that include all members in the area. Beyond the
// area's bounding box, they have only the members of squares on its edge with at most Few each. The order
// of the members does not depend on Few and Short.
func (a *Area) Candidates(x Index) iter.Seq2[int, int] {
	return func(yield func(from, to int) bool) {
		b := a.bounds()
		var visit func(s square) bool
		visit = func(s square) bool {
			if !b.overlaps(s) {
				return true
			}
			first, end := s.codes()
			from := x.Rank(float64(first))
			to := x.Rank(float64(end))
			isSmall := to-from <= x.Few || s.size == 1
			if isSmall || (!x.Short && b.covers(s)) {
				return from == to || yield(from, to)
			}
			return visit(s.quarter(0)) && visit(s.quarter(1)) && visit(s.quarter(2)) && visit(s.quarter(3))
		}
		for _, root := range b.roots(uint64(a.Center.Score())) {
			if !visit(root) {
				return
			}
		}
		if b.west+b.width >= gridSize || b.south+b.height == gridSize { // the upper limits are outside the grid
			yield(x.Rank(gridEnd), x.Rank(codeEnd))
		}
	}
}
