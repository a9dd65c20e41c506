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

// The sizes of the benchmarks' data. They are the defaults in package bench.
const (
	smallStore      = "200,000 documents"
	largeStore      = "2,000,000 documents"
	ycsbRecords     = "100,000 documents"
	transactionKeys = "20,000 small keys"
)

var backlogs = map[string]string{"Sidekiq": "10,000 jobs", "Celery": "1,000 jobs", "RQ": "100 jobs", "asynq": "3,333 jobs"}

// headlines returns the README's summary of the benchmarks.
func headlines(r *results) string {
	listing := r.table("listing")
	cold := r.table("cold")
	ycsb := r.table("ycsb")
	transactions := r.table("transactions")
	trips := r.table("roundtrips")
	queue := r.table("queue")

	var text strings.Builder
	row := func(cells ...string) { fmt.Fprintf(&text, "| %s |\n", strings.Join(cells, " | ")) }
	rate := func(tb table, measured, system string) string {
		return withCommas(math.Round(1000 * tb.at(measured, system)))
	}
	ratesRow := func(name, data string, tb table, measured string) {
		row(name, data, rate(tb, measured, "ThunderDB"), rate(tb, measured, "etcd"), "")
	}
	bothStores := func(name, measured string) {
		ratesRow(name, smallStore, listing, measured)
		ratesRow("", largeStore, cold, measured)
	}
	const mixed = "A: 50% reads, 50% updates"
	const single = "a single PUT, ms"
	const distant = "a conditional transaction on two new keys"
	slowest := slices.MinFunc(queue.rows(), func(a, b string) int { return cmp.Compare(queue.at(a, "ratio"), queue.at(b, "ratio")) })
	backlog, known := backlogs[slowest]
	if !known {
		r.t.Fatalf("backlogs lacks the size for %s", slowest)
	}

	text.WriteString("\n")
	row("", "Data", "ThunderDB", etcdVersion.FindString(r.section("listing")), redisVersion.FindString(r.section("queue")))
	row("---", "---", "---:", "---:", "---:")
	bothStores("Reads per second", "GET")
	bothStores("Writes per second", "PUT")
	bothStores("Listings of ten documents per second", "the same with their values")
	row("Operations per second in [YCSB's](docs/design/benchmarks.md#ycsb) workload A, half reads and half updates", ycsbRecords,
		rate(ycsb, mixed, "ThunderDB"), rate(ycsb, mixed, "etcd"), rate(ycsb, mixed, "Redis"))
	row("Milliseconds for one write on an idle cluster", smallStore,
		fmt.Sprintf("%.2f", listing.at(single, "ThunderDB")), fmt.Sprintf("%.2f", listing.at(single, "etcd")), "")
	ratesRow("Transactions on two keys per second", transactionKeys, transactions, "one condition, two writes")
	row("Round trips between nodes for a transaction on two new keys", "a new cluster",
		fmt.Sprintf("%.1f", trips.at(distant, "ThunderDB, one client")), fmt.Sprintf("%.1f", trips.at(distant, "etcd, one client")), "")
	row(fmt.Sprintf("Jobs per second with %s, the [queue](docs/design/benchmarks.md#job-queues) that is slowest relative to Redis", slowest),
		backlog, withCommas(queue.at(slowest, "ThunderDB")), "", withCommas(queue.at(slowest, "Redis")))
	return text.String() + "\n"
}
