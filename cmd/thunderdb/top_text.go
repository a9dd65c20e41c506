package main

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/fatih/color"

	"github.com/thunderdb/thunderdb/client"
)

// topLines returns a sample as escaped lines that fit a window.
func topLines(top *client.Top, w window) []string {
	hot := &topTable{header: []string{"HOT KEY", "OPS/S", "SHARE"}, empty: "No hot keys."}
	for _, k := range top.HotKeys {
		hot.add(keyText(k.KeyName), rateText(k.OpsPerSecond), percent(k.Share))
	}
	slow := &topTable{header: []string{"SLOW COMMAND", "KEY", "CALLS", "MAX", "TIME SPENT", "CLIENT"}, empty: "No slow commands."}
	for _, c := range top.SlowCommands {
		calls := strconv.Itoa(c.Calls)
		if c.InFlight > 0 {
			calls += fmt.Sprintf(" (%d active)", c.InFlight)
		}
		slow.add(strings.TrimSpace(c.Command+" "+c.Script), keyText(c.KeyName), calls, millisText(c.MaxMillis), phasesText(c.Phases), callerText(c.Caller))
	}
	blocked := &topTable{header: []string{"BLOCKED CLIENT", "COMMAND", "KEY", "WAITING"}, empty: "No blocked clients."}
	for _, b := range top.Blocked {
		blocked.add(callerText(b.Caller), b.Command, keyText(b.KeyName), millisText(b.Seconds*1000))
	}
	return stack(findingLines(top.Findings, w), []*topTable{nodeTable(top.Nodes), hot, largeKeyTable(top), slow, blocked}, w)
}

// findingLines shows the first finding, and as many others as fit into a third of the window.
func findingLines(findings []client.Finding, w window) (lines []string) {
	if len(findings) == 0 {
		return []string{truncate("No cause of slowness found.", w.columns)}
	}
	for i, f := range findings {
		wrapped := paragraph(fmt.Sprintf("%d. %s", i+1, f.Text), w.columns)
		if i > 0 && len(lines)+len(wrapped) > w.rows/3 {
			return append(lines, truncate(fmt.Sprintf("… and %d more; --once shows all", len(findings)-i), w.columns))
		}
		for _, line := range wrapped {
			lines = append(lines, paint(line, color.FgYellow))
		}
	}
	return lines
}

func nodeTable(nodes []client.NodeLoad) *topTable {
	t := &topTable{header: []string{"NODE", "OPS/S", "CPU", "MEMORY", "MEM WAIT", "WRITE", "CLIENTS", "BLOCKED", "EXECUTOR"}, empty: "No nodes."}
	for _, n := range nodes {
		if n.Missing {
			t.add(n.Name, "no data", "-", "-", "-", "-", "-", "-", "-")
			continue
		}
		executor := "-"
		if n.Executor {
			executor = percent(n.ExecutorBusy) + " busy"
		}
		t.add(n.Name, rateText(n.OpsPerSecond), percent(n.CPU), bytesOf(n.MemoryBytes), strconv.Itoa(n.MemoryWaiters),
			millisText(n.StoreWriteMillis), strconv.Itoa(n.Clients), strconv.Itoa(n.Blocked), executor)
	}
	return t
}

func largeKeyTable(top *client.Top) *topTable {
	scanned := 1.0
	progress := ""
	for _, n := range top.Nodes {
		if !n.Missing && n.Scanned < scanned {
			scanned = n.Scanned
			progress = fmt.Sprintf(" (%d%% scanned)", int(100*n.Scanned))
		}
	}
	t := &topTable{header: []string{"LARGE KEY" + progress, "TYPE", "SIZE", "ELEMENTS"}, empty: "No large keys" + progress + "."}
	for _, k := range top.LargeKeys {
		elements := "-"
		if k.Elements > 0 {
			elements = humanize.Comma(k.Elements)
		}
		t.add(keyText(k.KeyName), k.Type, bytesOf(k.Bytes), elements)
	}
	return t
}

func slowLogTable(log *client.SlowLog) *topTable {
	t := &topTable{header: []string{"TIME", "TOOK", "TIME SPENT", "CLIENT", "DB", "COMMAND"}, empty: "The slow log is empty."}
	for _, e := range log.Entries {
		args := slices.Clone(e.Args)
		for i, arg := range args {
			if i > 0 && (arg == "" || strings.ContainsAny(arg, ` "`)) {
				args[i] = `"` + strings.ReplaceAll(arg, `"`, `\"`) + `"` // the node has already escaped other bytes
			}
		}
		t.add(e.Time.Local().Format(time.Stamp), millisText(e.Millis), phasesText(e.Phases), callerText(e.Caller), strconv.Itoa(e.DB), strings.Join(args, " "))
	}
	return t
}

func keyText(k client.KeyName) string {
	switch key := k.RawKey(); {
	case key == "":
		return "-"
	case k.DB != 0:
		return fmt.Sprintf("db%d %q", k.DB, key)
	default:
		return strconv.Quote(key)
	}
}

func callerText(c client.Caller) string {
	return strings.TrimLeft(c.ClientName+" "+cmp.Or(c.Client, "a client")+" on "+c.Node, " ")
}

// phasesText names the phases that took at least 5% of the time, the longest first.
func phasesText(p client.Phases) string {
	type phase struct {
		name   string
		millis float64
	}
	phases := []phase{{"memory wait", p.Memory}, {"executor wait", p.Executor}, {"running", p.Running}, {"replica wait", p.Replicas}}
	slices.SortStableFunc(phases, func(a, b phase) int { return cmp.Compare(b.millis, a.millis) })
	var parts []string
	for _, one := range phases {
		if share := one.millis / (p.Memory + p.Executor + p.Running + p.Replicas); share >= 0.05 {
			parts = append(parts, percent(share)+" "+one.name)
		}
	}
	return dash(strings.Join(parts, ", "))
}

func millisText(millis float64) string {
	switch {
	case millis < 10:
		return fmt.Sprintf("%.1f ms", millis)
	case millis < 1000:
		return fmt.Sprintf("%.0f ms", millis)
	case millis < 60_000:
		return fmt.Sprintf("%.1f s", millis/1000)
	}
	return (time.Duration(millis/1000) * time.Second).String()
}

func rateText(perSecond float64) string { return humanize.Comma(int64(math.Round(perSecond))) }

func percent(share float64) string { return fmt.Sprintf("%.0f%%", 100*share) }
