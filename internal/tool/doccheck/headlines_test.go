package doccheck

import (
	"fmt"
	"strings"
	"testing"
)

const diskRow = "ThunderDB, RF=3, disk"

func TestReadmeHeadlinesMatchBenchmarks(t *testing.T) {
	t.Parallel()
	checkGenerated(t, "README.md", headlines(readResults(t)))
}

// headlines returns the README's summary of the benchmarks.
func headlines(r *results) string {
	plain := r.table("requests", "### Throughput")
	ratios := r.table("ratios", "")
	traffic := r.table("traffic", "")
	scaleout := r.table("scaleout", "")
	executor := r.table("transactions", "")
	pairs := r.table("pairs", "")
	growth := func(row string) float64 { return scaleout.at(row+" | 12", "growth") }

	lines := []string{
		fmt.Sprintf("Three replicas on disk serve %gk reads or %gk writes a second. Over HTTP, they reach %.2f times etcd's reads and %.2f times its writes.",
			plain.at(diskRow, "reads"), plain.at(diskRow, "writes"),
			ratios.at(diskRow+", HTTP, one node | reads", "ratio"), ratios.at(diskRow+", HTTP, one node | writes", "ratio")),
		fmt.Sprintf("Workloads shaped like YCSB A, B and F reach %.2f, %.2f and %.2f times etcd's rate.",
			traffic.at("YCSB A", "ratio"), traffic.at("YCSB B", "ratio"), traffic.at("YCSB F", "ratio")),
		fmt.Sprintf("Compared with uniform writes on disk, Zipfian keys reach %.2f times the rate, ten hot keys %.2f, and a mix of `SET` and `INCR` %.2f.",
			traffic.at("PUT, Zipfian", "ratio"), traffic.at("PUT, 10 keys", "ratio"), traffic.at("SET and INCR", "ratio")),
		fmt.Sprintf("Twelve nodes have an [estimated](docs/scale.md#throughput) %.1f times the write capacity of three, and %.1f times the read capacity. "+
			"Redis Cluster has %.1f and %.1f times.",
			growth("ThunderDB, any node: SET"), growth("ThunderDB, any node: GET"), growth("Redis Cluster: SET"), growth("Redis Cluster: GET")),
		fmt.Sprintf("One replica in memory reaches %.2f of Redis Cluster's reads and %.2f of its writes.",
			ratios.at("ThunderDB, RF=1 | reads", "ratio"), ratios.at("ThunderDB, RF=1 | writes", "ratio")),
		fmt.Sprintf("On disk, one queue takes %gk pushes and pops a second, and %gk transactions a second commit on random keys.",
			executor.at("LPUSH, then RPOP, on a short queue", diskRow), executor.at("MULTI on two random keys", diskRow)),
		fmt.Sprintf("Job queues are slower than on Redis with fsync: asynq reaches %.2f of its rate.",
			pairs.at("asynq drains a backlog", "ratio")),
	}
	return "\n- " + strings.Join(lines, "\n- ") + "\n\n"
}
