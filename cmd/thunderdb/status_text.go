package main

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/fatih/color"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/store/storekind"
	"github.com/thunderdb/thunderdb/internal/vocab/feature"
)

// writeStatus prints the cluster's status: first the problems and their remedies, then the members, and then
// informational details.
func writeStatus(w io.Writer, s *client.Cluster, now time.Time) error {
	text := headline(s)
	for i, p := range s.Problems {
		label := "Also"
		if p.Warning != "" {
			label = "Warning"
		} else if i == 0 {
			continue // already in the headline
		}
		text += strings.TrimSpace(fmt.Sprintf("%s: %s. %s", label, p.What, p.Do)) + "\n"
	}
	// Color the first word after wrapping, because escape sequences would count toward the line's width.
	word, rest, _ := strings.Cut(fit(w, text), ":")
	if _, err := fmt.Fprintln(unescaped(w), paint(word, colorOf(s.State), color.Bold)+":"+rest); err != nil {
		return err
	}
	if err := writeMembers(w, s.Members, s.CountsHidden); err != nil {
		return err
	}
	if more := details(s, now); more != "" {
		if _, err := fmt.Fprintf(w, "\n%s", fit(w, more)); err != nil {
			return err
		}
	}
	return nil
}

// colorOf returns the display color for a cluster state.
func colorOf(state string) color.Attribute {
	switch state {
	case client.StateOK:
		return color.FgGreen
	case client.StateDegraded:
		return color.FgYellow
	}
	return color.FgRed
}

// writeMembers prints the table of members, and highlights those that need attention.
func writeMembers(w io.Writer, members []client.Member, countsHidden bool) error {
	if len(members) == 0 {
		return nil
	}
	var text strings.Builder
	rows := memberRows(members, countsHidden)
	for _, row := range rows {
		for i := range row {
			row[i] = escapeFor(w, row[i])
		}
	}
	if err := table(&text, rows); err != nil {
		return err
	}
	lines := strings.Split(text.String(), "\n")
	for i, m := range members {
		needsAttention := m.Status != "alive" || m.Trouble != "" || m.Lacks != "" || m.DamagedFile != ""
		if needsAttention {
			lines[i+1] = paint(lines[i+1], color.FgYellow)
		}
	}
	_, err := io.WriteString(unescaped(w), strings.Join(lines, "\n"))
	return err
}

// headline returns the first lines of the status: the cluster's state, its main problem, and the remedy.
func headline(s *client.Cluster) string {
	p := client.Fault{What: "all keys are available and fully replicated"}
	if len(s.Problems) > 0 && s.Problems[0].Warning == "" {
		p = s.Problems[0]
	}
	if s.State != client.StateOK && p.Transient {
		p.Do = cmp.Or(p.Do, "No action needed: this resolves automatically.")
	}
	text := fmt.Sprintf("%s: %s.\n", strings.ToUpper(s.State), p.What)
	if p.Do != "" {
		text += p.Do + "\n"
	}
	return text
}

func memberRows(members []client.Member, countsHidden bool) [][]string {
	rows := [][]string{{"NAME", "STATUS", "HTTP", "PARTITIONS", "KEYS", "BYTES", "WEIGHT", "ZONE", "VERSION", "STORE"}}
	for _, m := range members {
		keys := humanize.Comma(m.Keys)
		bytes := bytesOf(m.Bytes)
		if countsHidden || !hasCounts(&m) {
			keys = "-"
			bytes = "-"
		}
		rows = append(rows, []string{
			m.Name, m.Status, dash(m.HTTP), strconv.Itoa(m.Held), keys, bytes,
			strconv.Itoa(m.Weight), dash(m.Zone), dash(feature.ReleaseOfMember(m.Version)), cmp.Or(m.Store, "unknown"),
		})
	}
	return rows
}

// hasCounts reports whether a member's keys and bytes are known. A store that cannot count reports only zeros.
func hasCounts(m *client.Member) bool {
	mayNotCount := m.Store == storekind.Custom.String() || m.Store == storekind.Memcached.String() || m.Trouble != ""
	reportsUsage := m.Keys > 0 || m.Bytes > 0 || m.StoreBytes > 0
	return !m.Silent && (reportsUsage || !mayNotCount)
}

// details returns the informational lines at the end of the status, which require no action.
func details(s *client.Cluster, now time.Time) string {
	var lines []string
	if s.Name != "" {
		line := fmt.Sprintf("cluster %s, ring version %d", s.Name, s.RingVersion)
		if s.LastRepair != nil {
			line += ", replicas last verified in sync " + ago(*s.LastRepair, now)
		}
		lines = append(lines, line)
	}
	lines = append(lines, executorLines(s)...)
	var tombstones []string
	for _, m := range s.Members {
		if m.Tombstones > 0 {
			tombstones = append(tombstones, humanize.Comma(m.Tombstones)+" on "+m.Name)
		}
	}
	if len(tombstones) > 0 {
		lines = append(lines, "tombstones: "+strings.Join(tombstones, ", "))
	}
	lines = append(lines, evictionLines(s.Members)...)
	if scrubs := lastScrubs(s.Members, now); len(scrubs) > 0 {
		lines = append(lines, "last scrub: "+strings.Join(scrubs, ", "))
	}
	if s.Change != nil {
		lines = append(lines, changing(s.Change))
	}
	if len(s.Foreign) > 0 {
		lines = append(lines, "ignoring nodes of other clusters: "+strings.Join(s.Foreign, ", "))
	}
	if len(lines) == 0 {
		return ""
	}
	return strings.Join(lines, "\n") + "\n"
}

// evictionLines returns a line for each eviction policy in use.
func evictionLines(members []client.Member) (lines []string) {
	counts := map[string][]string{}
	for _, m := range members {
		if m.Eviction != "" && m.Eviction != "noeviction" && !m.Silent {
			counts[m.Eviction] = append(counts[m.Eviction], fmt.Sprintf("%d on %s", m.Evicted, m.Name))
		}
	}
	for _, policy := range slices.Sorted(maps.Keys(counts)) {
		lines = append(lines, fmt.Sprintf("keys evicted (%s): %s", policy, strings.Join(counts[policy], ", ")))
	}
	return lines
}

// lastScrubs says when each member with a disk store last finished verifying its files.
func lastScrubs(members []client.Member, now time.Time) (scrubs []string) {
	for _, m := range members {
		if !m.Scrubs {
			continue
		}
		if m.LastScrub.IsZero() {
			scrubs = append(scrubs, "none since startup on "+m.Name)
		} else {
			scrubs = append(scrubs, ago(m.LastScrub, now)+" on "+m.Name)
		}
	}
	return scrubs
}

// changing describes the progress of a rebalance, and anything that blocks it.
func changing(c *client.Change) string {
	text := fmt.Sprintf("rebalancing to ring version %d", c.To)
	if c.BytesToMove > 0 {
		text += fmt.Sprintf(": %s of %s moved", bytesOf(c.BytesMoved), bytesOf(c.BytesToMove))
	}
	if len(c.WaitingFor) > 0 {
		text += ", waiting for " + strings.Join(c.WaitingFor, ", ")
	}
	for _, name := range slices.Sorted(maps.Keys(c.Reasons)) {
		text += fmt.Sprintf("\n%s is blocked: %s", name, c.Reasons[name])
	}
	return text
}

// bytesOf formats a size with a binary unit, such as 1.5 MiB.
func bytesOf(n int64) string { return humanize.IBytes(uint64(max(0, n))) }
