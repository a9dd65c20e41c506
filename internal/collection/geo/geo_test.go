package geo

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

// The expected values are those of redis-server 7.0.
func TestScoresAndGeohashes(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		in, out Point
		score   float64
		hash    string
	}{
		{Point{13.361389, 38.115556}, Point{13.36138933897018433, 38.11555639549629859}, 3479099956230698, "sqc8b49rny0"},
		{Point{-maxLon, -maxLat}, Point{-179.99999731779098511, -85.05112751263942528}, 0, "00bh0hbj200"},
		{Point{maxLon, maxLat}, Point{maxLon, maxLat}, 13510798882111488, "bp05b5048p0"},
	} {
		if score, out := test.in.Score(), FromScore(test.score); score != test.score || out != test.out || string(out.Geohash()) != test.hash {
			t.Errorf("%v: got %.0f, %v and %s", test.in, score, out, out.Geohash())
		}
	}
	for _, score := range []float64{-5, 1e30, math.Inf(1), codeEnd - 2} {
		if p := FromScore(score); !p.Valid() {
			t.Errorf("score %v is at %v", score, p)
		}
	}
}

// near returns a point within some degrees, which often lies on a limit of the coordinates.
func near(draw *rand.Rand, p Point, degrees float64) Point {
	p.Lon, p.Lat = p.Lon+(2*draw.Float64()-1)*degrees, max(-maxLat, min(maxLat, p.Lat+(2*draw.Float64()-1)*degrees))
	if math.Abs(p.Lon) > maxLon && draw.IntN(4) == 0 {
		p.Lon = math.Copysign(maxLon, p.Lon)
	}
	p.Lon = math.Remainder(p.Lon, 360)
	return p
}

func scoresNear(draw *rand.Rand, p Point, degrees float64, count int) []float64 {
	scores := make([]float64, count)
	for i := range scores {
		scores[i] = near(draw, p, degrees).Score()
	}
	slices.Sort(scores)
	return scores
}

// search returns the ranks of the scores in an area, and how many it has read.
func search(a *Area, scores []float64, x Index) (found []int, read int) {
	x.Rank = func(score float64) int {
		rank, _ := slices.BinarySearch(scores, score)
		return rank
	}
	for from, to := range a.Candidates(x) {
		for read += to - from; from < to; from++ {
			if _, ok := a.Contains(FromScore(scores[from])); ok {
				found = append(found, from)
			}
		}
	}
	return found, read
}

func TestCandidatesIncludeEachPointOfTheAreaOnce(t *testing.T) {
	t.Parallel()
	draw, total := rand.New(rand.NewPCG(1, 2)), 0
	for range 1500 {
		degrees := math.Pow(10, 8.5*draw.Float64()-6)
		size := func() float64 { return 2 * draw.Float64() * degrees * degree * earthRadius }
		a := Area{Center: near(draw, Point{}, 200), Box: draw.IntN(2) == 0, Radius: size() / 2, Width: size(), Height: size()}
		if draw.IntN(2) == 0 {
			a.Center = near(draw, Point{maxLon, a.Center.Lat}, degrees/2)
		}
		scores := scoresNear(draw, a.Center, degrees*(1+10*draw.Float64()*draw.Float64()), 200)
		var want []int
		for i, score := range scores {
			if _, ok := a.Contains(FromScore(score)); ok {
				want = append(want, i)
			}
		}
		whole, _ := search(&a, scores, Index{Few: math.MaxInt})
		divided, _ := search(&a, scores, Index{Few: 1, Short: draw.IntN(2) == 0})
		total += len(want)
		if !slices.Equal(whole, divided) || !slices.Equal(slices.Sorted(slices.Values(whole)), want) {
			t.Fatalf("%+v: got %v, or %v in small ranges, want %v", a, whole, divided, want)
		}
	}
	if total < 10_000 {
		t.Errorf("only %d points were in their areas", total)
	}
}

func TestCostFollowsTheArea(t *testing.T) {
	t.Parallel()
	center := Point{0, 50}
	scores := scoresNear(rand.New(rand.NewPCG(1, 2)), center, 10, 50_000)
	for _, a := range []Area{{Radius: 1}, {Radius: 200_000}, {Box: true, Width: 1_000_000, Height: 1000}} {
		a.Center = center
		if found, read := search(&a, scores, Index{Few: 16}); read > 2*len(found)+600 {
			t.Errorf("%+v: read %d members to find %d", a, read, len(found))
		}
	}
}
