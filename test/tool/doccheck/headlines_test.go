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

func TestReadmeHeadlinesMatchBenchmarks(t *testing.T) {
	t.Parallel()
	checkGenerated(t, "README.md", headlines(readResults(t)))
}

var (
	etcdVersion  = regexp.MustCompile(`etcd \d+\.\d+\.\d+`)
	redisVersion = regexp.MustCompile(`Redis \d+\.\d+\.\d+`)
)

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

// headlines returns the README's summary of the benchmarks.
func headlines(r *results) string {
	listing := r.table("listing")
	ycsb := r.table("ycsb")
	transactions := r.table("transactions")
	trips := r.table("roundtrips")
	queue := r.table("queue")
	volume := r.table("volume")

	var text strings.Builder
	row := func(cells ...string) { fmt.Fprintf(&text, "| %s |\n", strings.Join(cells, " | ")) }
	rate := func(tb table, measured, system string) string {
		return withCommas(math.Round(1000 * tb.at(measured, system)))
	}
	ratesRow := func(name string, tb table, measured string) {
		row(name, rate(tb, measured, "ThunderDB"), rate(tb, measured, "etcd"), "")
	}
	const mixed = "A: 50% reads, 50% updates"
	const single = "a single PUT, ms"
	const distant = "a conditional transaction on two new keys"
	slowest := slices.MinFunc(queue.rows(), func(a, b string) int { return cmp.Compare(queue.at(a, "ratio"), queue.at(b, "ratio")) })

	text.WriteString("\n")
	row("", "ThunderDB", etcdVersion.FindString(r.section("listing")), redisVersion.FindString(r.section("queue")))
	row("---", "---:", "---:", "---:")
	ratesRow("Reads per second", listing, "GET")
	ratesRow("Writes per second", listing, "PUT")
	row("Operations per second in [YCSB's](docs/design/benchmarks.md#ycsb) workload A, half reads and half updates",
		rate(ycsb, mixed, "ThunderDB"), rate(ycsb, mixed, "etcd"), rate(ycsb, mixed, "Redis"))
	row("Milliseconds for one write on an idle cluster",
		fmt.Sprintf("%.2f", listing.at(single, "ThunderDB")), fmt.Sprintf("%.2f", listing.at(single, "etcd")), "")
	ratesRow("Transactions on two keys per second", transactions, "one condition, two writes")
	row("Round trips between nodes for a transaction on two new keys",
		fmt.Sprintf("%.1f", trips.at(distant, "ThunderDB, one client")), fmt.Sprintf("%.1f", trips.at(distant, "etcd, one client")), "")
	row(fmt.Sprintf("Jobs per second with %s, the [queue](docs/design/benchmarks.md#job-queues) that is slowest relative to Redis", slowest),
		withCommas(queue.at(slowest, "ThunderDB")), "", withCommas(queue.at(slowest, "Redis")))
	row("Uncached reads per second on [simulated cloud volumes](docs/design/benchmarks.md#cloud-volumes) of 3,000 IOPS, limited by the simulator",
		withCommas(twoDigits(volume.at("GET, 50 clients, per second", "ThunderDB"))), "", "")
	return text.String() + "\n"
}
