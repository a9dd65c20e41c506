package doccheck

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"testing"
)

func TestSizingGuideMatchesBenchmarks(t *testing.T) {
	t.Parallel()
	checkGenerated(t, "docs/operate/deploy.md", sizing(readResults(t)))
}

// sizing returns the sizing guide's table of the requests per second that one core serves.
func sizing(r *results) string {
	const exampleReads, exampleWrites = 50_000, 18_000 // The guide states these.
	const cpu = "CPU per request (µs)"
	cached := r.table("requests")
	uncached := r.table("disk")
	scaleout := r.table("scaleout")

	var text strings.Builder
	text.WriteString("\n| Nodes | Cached reads | Cached writes | Uncached reads | Uncached writes | Example: cores per node |\n")
	text.WriteString("| ---: | ---: | ---: | ---: | ---: | ---: |\n")
	for _, nodes := range []float64{3, 6, 12} {
		// perCore scales the rate of a core among three nodes by the fraction of linear growth that this size reaches.
		perCore := func(command string, micros float64) float64 {
			growth := scaleout.at(fmt.Sprintf("%s | %g", command, nodes), "growth")
			return twoDigits(1e6 / micros * growth / (nodes / 3))
		}
		reads := perCore("GET", cached.at(diskRow, "CPU per read"))
		writes := perCore("SET", cached.at(diskRow, "CPU per write"))
		uncachedReads := perCore("GET", uncached.at("reads", cpu))
		uncachedWrites := perCore("SET", uncached.at("writes", cpu))
		cores := math.Ceil(2 * (exampleReads/reads + exampleWrites/writes) / (nodes - 1))
		fmt.Fprintf(&text, "| %g | %s | %s | %s | %s | %g |\n",
			nodes, withCommas(reads), withCommas(writes), withCommas(uncachedReads), withCommas(uncachedWrites), cores)
	}
	return text.String() + "\n"
}

// twoDigits rounds a positive number to two significant digits.
func twoDigits(v float64) float64 {
	unit := math.Pow(10, math.Floor(math.Log10(v))-1)
	return math.Round(v/unit) * unit
}

func withCommas(v float64) string {
	digits := strconv.Itoa(int(v))
	for i := len(digits) - 3; i > 0; i -= 3 {
		digits = digits[:i] + "," + digits[i:]
	}
	return digits
}
