package main

import (
	"fmt"
	"io"
	"slices"

	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"

	"github.com/thunderdb/thunderdb/client"
)

// writePlan prints the effect of a topology change on each node, and then on the cluster.
func writePlan(w io.Writer, plan *client.Plan) error {
	rows := [][]string{{"NAME", "ZONE", "PARTITIONS", "RECEIVES", "FREES", "CAPACITY", "NOW", "PEAK", "AFTER", "SPACE"}}
	var replicas, bytes int64
	for _, n := range plan.Nodes {
		replicas += int64(n.Gained)
		bytes += n.Receives
		moves := []string{
			escapeFor(w, n.Name), escapeFor(w, dash(n.Zone)), fmt.Sprintf("%d -> %d", n.HeldBefore, n.HeldAfter),
			bytesOf(n.Receives), bytesOf(n.Frees),
		}
		rows = append(rows, slices.Concat(moves, fillCells(&n), []string{n.Space}))
	}
	if err := table(w, rows); err != nil {
		return err
	}
	moved := "No data will be copied."
	if replicas > 0 {
		moved = fmt.Sprintf("%s partition replicas will be copied: about %s.", humanize.Comma(replicas), bytesOf(bytes))
	}
	_, err := fmt.Fprintf(w, "\n%s\nFailures tolerated: %s now, %s afterwards.\n", moved, tolerated(plan.Before), tolerated(plan.After))
	if err != nil {
		return err
	}
	return writeWarnings(w, plan.Warnings...)
}

// fillCells returns a store's capacity, and how full it is before, during and after a change.
func fillCells(n *client.NodePlan) []string {
	if n.Capacity == 0 {
		return []string{"-", "-", "-", "-"}
	}
	percent := func(bytes int64) string { return fmt.Sprintf("%.0f%%", 100*float64(bytes)/float64(n.Capacity)) }
	return []string{bytesOf(n.Capacity), percent(n.Used), percent(n.Peak), percent(n.Final)}
}

func tolerated(t client.Tolerance) string {
	switch {
	case t.Nodes == 0:
		return "none"
	case t.Zones == 0:
		return english.Plural(t.Nodes, "node", "")
	}
	return english.Plural(t.Nodes, "node", "") + " or " + english.Plural(t.Zones, "zone", "")
}

func writeWarnings(w io.Writer, warnings ...string) error {
	for _, warning := range warnings {
		if _, err := io.WriteString(w, fit(w, "Warning: "+warning+".\n")); err != nil {
			return err
		}
	}
	return nil
}
