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
	const diskRow = "ThunderDB, RF=3, disk"
	const cpu = "CPU per request (µs)"
	cached := r.table("requests")
	uncached := r.table("disk")
	perCore := func(micros float64) string { return withCommas(twoDigits(1e6 / micros)) }

	var text strings.Builder
	text.WriteString("\n| Cached reads | Cached writes | Uncached reads | Uncached writes |\n")
	text.WriteString("| ---: | ---: | ---: | ---: |\n")
	fmt.Fprintf(&text, "| %s | %s | %s | %s |\n\n",
		perCore(cached.at(diskRow, "CPU per read")), perCore(cached.at(diskRow, "CPU per write")),
		perCore(uncached.at("reads", cpu)), perCore(uncached.at("writes", cpu)))
	return text.String()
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
