package doccheck

import (
	"flag"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "rewrite the README's headline figures")

func TestReadmeHeadlinesMatchBenchmarks(t *testing.T) {
	t.Parallel()
	const begin, end = "<!-- make docs writes from here -->\n", "<!-- to here -->\n"
	before, rest, _ := strings.Cut(readFile(t, "README.md"), begin)
	got, after, found := strings.Cut(rest, end)
	if !found {
		t.Fatalf("README.md lacks the lines %q and %q", begin, end)
	}
	want := headlines(t, readFile(t, "docs/benchmarks.md"))
	if *update {
		if err := os.WriteFile(root+"/README.md", []byte(before+begin+want+end+after), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if got != want {
		t.Errorf("README.md disagrees with docs/benchmarks.md; run make docs\ngot:%swant:%s", got, want)
	}
}

// headlines returns the README's summary of the benchmarks page.
func headlines(t *testing.T, page string) string {
	const (
		disk     = "ThunderDB, RF=3, disk"
		plain    = "### Throughput"
		ratios   = "### Side by side"
		executor = "### Transactions and queues"
	)
	at := func(heading, row, column string) float64 {
		value, err := figure(page, heading, row, column)
		if err != nil {
			t.Fatalf("docs/benchmarks.md, %q, row %q, column %q: %v", heading, row, column, err)
		}
		return value
	}
	return fmt.Sprintf(`
- Three replicas on disk serve %gk reads or %gk writes a second. Over HTTP, they reach %.2f times etcd's reads and %.2f times its writes.
- One replica in memory reaches %.2f of Redis Cluster's reads and %.2f of its writes.
- On disk, one queue takes %gk pushes and pops a second, and %gk transactions a second commit on random keys.
- Job queues are slower than on Redis with fsync: asynq reaches %.2f of its rate.

`,
		at(plain, disk, "reads"), at(plain, disk, "writes"),
		at(ratios, disk+", HTTP, one node | reads", "ratio"), at(ratios, disk+", HTTP, one node | writes", "ratio"),
		at(ratios, "ThunderDB, RF=1 | reads", "ratio"), at(ratios, "ThunderDB, RF=1 | writes", "ratio"),
		at(executor, "LPUSH, then RPOP, on a short queue", disk), at(executor, "MULTI on two random keys", disk),
		at("## Pipelines, scripts and queues", "asynq drains a backlog", "ratio"))
}

// figure returns the first number in a cell of the first table after heading. row is the row's leading cells.
func figure(page, heading, row, column string) (float64, error) {
	_, section, _ := strings.Cut(page, "\n"+heading)
	_, table, _ := strings.Cut(section, "\n|")
	table, _, _ = strings.Cut("|"+table, "\n\n")
	lines := strings.Split(table, "\n")
	index := slices.Index(strings.Split(lines[0], "|"), " "+column+" ")
	for _, line := range lines {
		if cells := strings.Split(line, "|"); strings.HasPrefix(line, "| "+row+" |") && index > 0 && index < len(cells) {
			number, _, _ := strings.Cut(strings.TrimSpace(cells[index]), " ")
			return strconv.ParseFloat(number, 64)
		}
	}
	return 0, fs.ErrNotExist
}
