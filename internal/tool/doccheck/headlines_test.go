package doccheck

import (
	"cmp"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const diskRow = "ThunderDB, RF=3, disk"

func TestReadmeHeadlinesMatchBenchmarks(t *testing.T) {
	t.Parallel()
	checkGenerated(t, "README.md", headlines(readResults(t)))
}

var etcdVersion = regexp.MustCompile(`etcd \d+\.\d+\.\d+`)

func TestComparisonsWithEtcdNameItsVersion(t *testing.T) {
	t.Parallel()
	r := readResults(t)
	for _, match := range regexp.MustCompile(`<!-- a run of (.+) writes from here -->`).FindAllStringSubmatch(r.pages, -1) {
		text := r.section(match[1])
		if strings.Contains(text, "etcd") && !etcdVersion.MatchString(text) {
			t.Errorf("the results of %s do not name etcd's version", match[1])
		}
	}
}

// ratioRange returns the lowest and highest ratio of a table as percentages, with the names of their rows.
func ratioRange(tb table) string {
	rows := tb.rows()
	slices.SortStableFunc(rows, func(a, b string) int { return cmp.Compare(tb.at(a, "ratio"), tb.at(b, "ratio")) })
	percent := func(row string) string { return fmt.Sprintf("%.0f%% (%s)", 100*tb.at(row, "ratio"), row) }
	ends := []string{percent(rows[0]), percent(rows[len(rows)-1])}
	return strings.Join(slices.Compact(ends), " to ")
}

func documentRatios(tb table) string {
	ratio := func(row string) float64 { return tb.at(row, "ratio to etcd") }
	return fmt.Sprintf("GET is %.2f times as fast, PUT %.2f times, and listing a folder of ten %.2f times, or %.2f times with their values",
		ratio("GET"), ratio("PUT"), ratio("the ten keys of a prefix"), ratio("the same with their values"))
}

// headlines returns the README's summary of the benchmarks.
func headlines(r *results) string {
	plain := r.table("requests")
	transactions := r.table("transactions")
	queue := r.table("queue")
	scaleout := r.table("scaleout")
	ratios := r.table("etcd")
	listing := r.table("listing")
	cold := r.table("cold")
	trips := r.table("roundtrips")
	memory := r.table("memory")

	const conditional = "one condition, two writes"
	const distant = "a conditional transaction on two new keys"
	etcdOf := func(tb table) string { return etcdVersion.FindString(r.section(tb.part)) }
	thousands := func(rate float64) string { return withCommas(math.Round(rate * 1000)) }
	rows := [][2]string{
		{"Reads per second", thousands(plain.at(diskRow, "reads"))},
		{"Writes per second, each synced to disk", thousands(plain.at(diskRow, "writes"))},
		{"Over HTTP, compared with " + etcdOf(ratios), fmt.Sprintf("reads are %.2f times as fast, and writes %.2f times",
			ratios.at("reads", "ratio to etcd"), ratios.at("writes", "ratio to etcd"))},
		{"200,000 documents in warm caches, compared with " + etcdOf(listing), documentRatios(listing)},
		{"2,000,000 documents in mostly cold caches, compared with " + etcdOf(cold), documentRatios(cold)},
		{"Conditional transactions on two keys per second", fmt.Sprintf("%s, where %s reaches %s",
			thousands(transactions.at(conditional, "ThunderDB")), etcdOf(transactions), thousands(transactions.at(conditional, "etcd")))},
		{"Round trips between zones for " + distant, fmt.Sprintf("%.1f, where %s needs %.1f",
			trips.at(distant, "ThunderDB, one client"), etcdOf(trips), trips.at(distant, "etcd, one client"))},
		{"[Job queues](docs/design/benchmarks.md#job-queues), compared with one Redis that syncs to disk", ratioRange(queue) + " of its speed"},
		{"Memory for a record of 72 bytes (one node, in memory)", fmt.Sprintf("%.0f bytes, where Redis needs %.0f",
			memory.at("ThunderDB, one node", "bytes per record"), memory.at("Redis, one node", "bytes per record"))},
		{"Write capacity of twelve nodes, compared with three ([estimated](docs/design/scale.md#throughput), in memory)",
			fmt.Sprintf("%.1f times as much", scaleout.at("SET | 12", "growth"))},
	}
	var text strings.Builder
	text.WriteString("\n| Measurement | Result |\n| --- | --- |\n")
	for _, row := range rows {
		fmt.Fprintf(&text, "| %s | %s |\n", row[0], row[1])
	}
	return text.String() + "\n"
}
