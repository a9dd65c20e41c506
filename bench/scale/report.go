//go:build linux

package main

import (
	"fmt"
	"path/filepath"
	"slices"

	"github.com/thunderdb/thunderdb/bench/internal/page"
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
		{"Join: CPU, all nodes", "s", func(r result) float64 { return r.join.processor.Seconds() }},
		{"Join: traffic, all nodes", "MiB", func(r result) float64 { return float64(r.join.bytes) / (1 << 20) }},
	}, {
		{"Idle: CPU, per node", "% of a core", func(r result) float64 { return 100 * r.idle.processor.Seconds() / nodeSeconds(r) }},
		{"Idle: traffic, per node", "KiB/s", func(r result) float64 { return float64(r.idle.bytes) / (1 << 10) / nodeSeconds(r) }},
	}, {
		{"Failure detection", "s", func(r result) float64 { return r.death.Seconds() }},
		{"/v1/cluster latency", "ms", func(r result) float64 { return 1000 * r.status.Seconds() }},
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

// report replaces the table and the curves in a directory.
func report(docs string, results []result) error {
	table := tableHead()
	for _, r := range results {
		table += tableRow(r)
	}
	if err := page.Update(filepath.Join(docs, "scale.md"), table); err != nil {
		return err
	}
	return drawCurves(filepath.Join(docs, "images", "scale.svg"), results)
}
