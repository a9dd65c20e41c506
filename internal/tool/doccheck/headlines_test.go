package doccheck

import (
	"fmt"
	"math"
	"regexp"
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

// headlines returns the README's summary of the benchmarks.
func headlines(r *results) string {
	plain := r.table("requests", "### Throughput")
	ratios := readResults(r.t).table("etcd", "") // It is complete in itself, so it may be of another commit.
	scaleout := r.table("scaleout", "")
	executor := r.table("transactions", "")
	pairs := r.table("pairs", "")

	const overHTTP = diskRow + ", HTTP, one node"
	thousands := func(rate float64) string { return withCommas(math.Round(rate * 1000)) }
	rows := [][2]string{
		{"Reads per second", thousands(plain.at(diskRow, "reads"))},
		{"Writes per second, each synced to disk", thousands(plain.at(diskRow, "writes"))},
		{"Transactions on two keys per second", thousands(executor.at("MULTI on two random keys", diskRow))},
		{"Over HTTP, compared with " + etcdVersion.FindString(r.section("etcd")), fmt.Sprintf("reads are %.2f times as fast, and writes %.2f times",
			ratios.at(overHTTP+" | reads", "ratio"), ratios.at(overHTTP+" | writes", "ratio"))},
		{"A job queue (asynq), compared with one Redis that syncs to disk",
			fmt.Sprintf("%.0f%% of its speed", 100*pairs.at("asynq drains a backlog", "ratio"))},
		{"Write capacity of twelve nodes, compared with three ([estimated](docs/design/scale.md#throughput), in memory)",
			fmt.Sprintf("%.1f times as much", scaleout.at("ThunderDB, any node: SET | 12", "growth"))},
	}
	var text strings.Builder
	text.WriteString("\n| Measurement | Result |\n| --- | --- |\n")
	for _, row := range rows {
		fmt.Fprintf(&text, "| %s | %s |\n", row[0], row[1])
	}
	return text.String() + "\n"
}
