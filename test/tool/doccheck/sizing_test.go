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
	checkGenerated(t, "docs/operate/sizing.md", sizing(readResults(t)))
}

// sizing returns the sizing guide's table of the requests per second that one core serves.
func sizing(r *results) string {
	const diskRow = "ThunderDB, RF=3, disk"
	const cpu = "CPU per request (µs)"
	const httpCPU = "ThunderDB's CPU"
	cached := r.table("requests")
	documents := readResults(r.t).table("listing") // It has its own row, so it may be of another commit.
	uncached := r.table("disk")
	perCore := func(micros float64) string { return withCommas(twoDigits(1e6 / micros)) }

	var text strings.Builder
	row := func(name string, read, write float64) {
		fmt.Fprintf(&text, "| %s | %s | %s |\n", name, perCore(read), perCore(write))
	}
	text.WriteString("\n| Protocol | Values | Reads | Writes |\n")
	text.WriteString("| --- | --- | ---: | ---: |\n")
	row("Redis | 36 bytes, cached", cached.at(diskRow, "CPU per read"), cached.at(diskRow, "CPU per write"))
	row("HTTP | 1 KB, cached", documents.at("GET", httpCPU), documents.at("PUT", httpCPU))
	row("Redis | 4 KB, uncached", uncached.at("reads", cpu), uncached.at("writes", cpu))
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
