package main

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/dustin/go-humanize/english"

	"github.com/thunderdb/thunderdb/client"
)

// executorLines describes the active executors in one line, and adds one for each node that is down and one for
// the journals that could not be read.
func executorLines(s *client.Cluster) (lines []string) {
	if len(s.Executors) == 0 {
		return executorLine(s.Executor, s.ExecutorState)
	}
	var active []string
	var troubled []client.Executor // without their journals
	journals := map[client.Executor][]string{}
	for _, e := range s.Executors {
		if e.State == client.ExecutorActive {
			active = append(active, e.Node)
			continue
		}
		trouble := client.Executor{Node: e.Node, State: e.State}
		if journals[trouble] == nil {
			troubled = append(troubled, trouble)
		}
		journals[trouble] = append(journals[trouble], strconv.Itoa(e.Journal))
	}
	if count := len(active); count > 0 {
		const named = 5
		slices.Sort(active)
		active = slices.Compact(active)
		if len(active) > named {
			active = []string{english.Plural(len(active), "node", "")}
		}
		lines = []string{fmt.Sprintf("transaction executors: %d active, on %s", count, english.WordSeries(active, "and"))}
	}
	for _, e := range troubled {
		lines = append(lines, executorLine(e.Node, e.State, journals[e]...)...)
	}
	return lines
}

// executorLine describes the executor of some journals in one line, or in none if the node reports no state.
func executorLine(name string, state client.ExecutorState, journals ...string) []string {
	switch state {
	case "":
		return nil
	case client.ExecutorDown:
		name += ", which is down; another node takes over automatically"
	case client.ExecutorNone:
		name = "none; one starts on demand"
	case client.ExecutorUnknown:
		name = "unknown; no quorum of its journal's replicas answered"
	case client.ExecutorActive:
	}
	label := "transaction executor"
	if len(journals) > 0 {
		label += " of " + english.PluralWord(len(journals), "journal", "") + " " + english.WordSeries(journals, "and")
	}
	return []string{label + ": " + name}
}
