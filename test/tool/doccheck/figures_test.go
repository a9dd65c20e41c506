package doccheck

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "rewrite the figures of the README and the sizing guide")

const endMarker = "<!-- to here -->\n"

// checkGenerated compares the marked part of a page with want. With -update, it replaces that part.
func checkGenerated(t *testing.T, page, want string) {
	t.Helper()
	const begin = "<!-- make docs writes from here -->\n"
	before, rest, _ := strings.Cut(readFile(t, page), begin)
	got, after, found := strings.Cut(rest, endMarker)
	if !found {
		t.Fatalf("%s lacks the lines %q and %q", page, begin, endMarker)
	}
	if *update {
		if err := os.WriteFile(root+"/"+page, []byte(before+begin+want+endMarker+after), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if got != want {
		t.Errorf("%s disagrees with the benchmarks' tables; run make docs\ngot:%swant:%s", page, got, want)
	}
}

// results reads the tables that the benchmarks wrote into the manual. All tables that it is asked for must be of one commit.
type results struct {
	t      *testing.T
	pages  string
	commit string // It is that of the first table.
}

func readResults(t *testing.T) *results {
	return &results{t: t, pages: readFile(t, "docs/design/benchmarks.md") + readFile(t, "docs/design/scale.md")}
}

var measuredAt = regexp.MustCompile(`Measured on \S+ at commit (\w+)`)

// section returns the text that one part of the benchmarks wrote.
func (r *results) section(part string) string {
	_, text, _ := strings.Cut(r.pages, fmt.Sprintf("<!-- a run of %s writes from here -->", part))
	text, _, _ = strings.Cut(text, endMarker)
	return text
}

// table returns the tables that one part of the benchmarks wrote.
func (r *results) table(part string) table {
	r.t.Helper()
	text := r.section(part)
	match := measuredAt.FindStringSubmatch(text)
	if match == nil {
		r.t.Fatalf("the manual has no results of %s with a commit; run make bench-headlines", part)
	}
	if r.commit == "" {
		r.commit = match[1]
	}
	if match[1] != r.commit {
		r.t.Fatalf("%s was measured at commit %s, but other tables at %s; run make bench-headlines", part, match[1], r.commit)
	}
	tb := table{t: r.t, part: part}
	for block := range strings.SplitSeq(text, "\n\n") {
		block = strings.TrimSpace(block)
		if strings.HasPrefix(block, "|") {
			tb.blocks = append(tb.blocks, strings.Split(block, "\n"))
		}
	}
	return tb
}

// table has the lines of each table that a part has written.
type table struct {
	t      *testing.T
	part   string
	blocks [][]string
}

// rows returns the first cell of each row below the first table's header.
func (tb table) rows() (names []string) {
	for _, line := range tb.blocks[0][2:] {
		names = append(names, strings.TrimSpace(strings.Split(line, "|")[1]))
	}
	return names
}

// at returns the first number in a cell. row is the row's leading cells.
func (tb table) at(row, column string) float64 {
	tb.t.Helper()
	for _, lines := range tb.blocks {
		index := slices.Index(strings.Split(lines[0], "|"), " "+column+" ")
		for _, line := range lines {
			cells := strings.Split(line, "|")
			if !strings.HasPrefix(line, "| "+row+" |") || index <= 0 || index >= len(cells) {
				continue
			}
			number, _, _ := strings.Cut(strings.TrimSpace(cells[index]), " ")
			if value, err := strconv.ParseFloat(number, 64); err == nil {
				return value
			}
		}
	}
	tb.t.Fatalf("the results of %s have no number in row %q, column %q", tb.part, row, column)
	return 0
}
