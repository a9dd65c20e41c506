//go:build linux

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/procfs"
)

// figure is a column of the table, and a curve.
type figure struct {
	title, unit string
	of          func(result) float64
}

// figures returns them in the rows in which they are drawn.
func figures() [][]figure {
	nodeSeconds := func(r result) float64 { return float64(r.nodes) * idleTime.Seconds() }
	return [][]figure{{
		{"Join: time until ready", "s", func(r result) float64 { return r.ready.Seconds() }},
		{"Join: processor, all nodes", "s", func(r result) float64 { return r.join.processor.Seconds() }},
		{"Join: traffic, all nodes", "MiB", func(r result) float64 { return float64(r.join.bytes) / (1 << 20) }},
	}, {
		{"Idle: processor, each node", "% of a core", func(r result) float64 { return 100 * r.idle.processor.Seconds() / nodeSeconds(r) }},
		{"Idle: traffic, each node", "KiB/s", func(r result) float64 { return float64(r.idle.bytes) / (1 << 10) / nodeSeconds(r) }},
	}, {
		{"Time to notice a death", "s", func(r result) float64 { return r.death.Seconds() }},
		{"Time of /v1/cluster", "ms", func(r result) float64 { return 1000 * r.status.Seconds() }},
	}}
}

func tableHead() string {
	head, rule := "| Nodes | Processes |", "| ---: | ---: |"
	for _, f := range slices.Concat(figures()...) {
		head += fmt.Sprintf(" %s (%s) |", f.title, f.unit)
		rule += " ---: |"
	}
	return head + "\n" + rule + "\n"
}

func tableRow(r result) string {
	row := fmt.Sprintf("| %d | %d |", r.nodes, r.processes)
	for _, f := range slices.Concat(figures()...) {
		row += fmt.Sprintf(" %.1f |", f.of(r))
	}
	return row + "\n"
}

// The table stands between these lines of the page.
const (
	tableBegins = "<!-- make scale writes from here -->\n"
	tableEnds   = "<!-- to here -->\n"
)

// report replaces the table and the curves in a directory.
func report(docs string, results []result) error {
	path := filepath.Join(docs, "scale.md")
	page, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	before, rest, _ := strings.Cut(string(page), tableBegins)
	_, after, found := strings.Cut(rest, tableEnds)
	if !found {
		return fmt.Errorf("%s: want the lines %q and %q", path, tableBegins, tableEnds)
	}
	table := "\n" + tableHead()
	for _, r := range results {
		table += tableRow(r)
	}
	table += fmt.Sprintf("\nMeasured on %s: %d cores of %s, Linux, %s.\n\n",
		time.Now().Format(time.DateOnly), runtime.NumCPU(), processorName(), runtime.Version())
	if err := os.WriteFile(path, []byte(before+tableBegins+table+tableEnds+after), 0o644); err != nil {
		return err
	}
	return drawCurves(filepath.Join(docs, "scale.svg"), results)
}

// processorName returns the model, or the architecture if the kernel does not tell that.
func processorName() string {
	if fs, err := procfs.NewDefaultFS(); err == nil {
		if all, err := fs.CPUInfo(); err == nil && len(all) > 0 && all[0].ModelName != "" {
			return all[0].ModelName
		}
	}
	return runtime.GOARCH
}
