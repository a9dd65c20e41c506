package top

import (
	"fmt"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/node/health"
)

// From these figures on, something is a likely cause.
const (
	slowStoreMillis            = 50
	slowRunMillis              = 200  // the running time of a command's slow calls together
	longFlightMillis           = 2000 // of a call that has not returned
	hotShare, hotOps           = 0.1, 100
	largeBytes, largeElements  = 8 << 20, 100_000
	findingsPerKind, shownText = 3, 100
)

// findings lists causes before their effects. A large key comes last, because it may just be lying there.
func findings(t *client.Top, reports []*report, holders []holder) []client.Finding {
	all := []client.Finding{}
	counts := map[string]int{}
	add := func(kind, format string, args ...any) {
		counts[kind]++
		if counts[kind] <= findingsPerKind {
			all = append(all, client.Finding{Kind: kind, Text: fmt.Sprintf(format, args...)})
		}
	}
	for _, r := range reports {
		if r.Verdict != nil {
			add("slow_node", "%s", r.Verdict.Describe(r.Node.Name))
		}
	}
	for _, n := range t.Nodes {
		if n.Missing {
			add("missing", "%s did not report: it is down or stalled", n.Name)
		}
		if n.StoreWriteMillis >= slowStoreMillis {
			add("store", "the disk or store of %s is slow: a write takes %s", n.Name, rounded(n.StoreWriteMillis))
		}
	}
	if overloaded := overloadedNodes(reports); len(overloaded) > 0 {
		add("overload", "%s", overloaded.Describe())
	}
	for i := range t.SlowCommands {
		switch c := &t.SlowCommands[i]; {
		case c.Phases.Running >= slowRunMillis:
			add("slow_command", "%s has run for %s in %s", describe(c), rounded(c.Phases.Running), english.Plural(c.Calls-c.InFlight, "slow call", ""))
		case c.InFlight == c.Calls && c.MaxMillis >= longFlightMillis:
			add("slow_command", "%s has not returned for %s", describe(c), rounded(c.MaxMillis))
		}
	}
	for i := range holders {
		add("memory", "%s", holders[i].describe())
	}
	loads := health.Loads{}
	for _, r := range reports {
		if r.Load != nil {
			loads[r.Node.Name] = r.Load
		}
	}
	for _, p := range loads.Warnings() {
		add(p.Warning, "%s", p.What)
	}
	for _, k := range t.HotKeys {
		if k.Share >= hotShare && k.OpsPerSecond >= hotOps {
			add("hot_key", "the key %s is hot: it gets %.0f%% of all operations, %s a second", quote(k.KeyName), 100*k.Share, humanize.Comma(int64(k.OpsPerSecond)))
		}
	}
	for _, k := range t.LargeKeys {
		if k.Bytes < largeBytes && k.Elements < largeElements {
			continue
		}
		size := humanize.IBytes(uint64(k.Bytes))
		if k.Elements > 0 {
			add("large_key", "the %s %s is large: %s in %s elements", k.Type, quote(k.KeyName), size, humanize.Comma(k.Elements))
		} else {
			add("large_key", "the %s %s is large: %s", k.Type, quote(k.KeyName), size)
		}
	}
	return all
}

func describe(c *client.SlowCommand) string {
	text := label(c.Command, c.Script)
	if c.RawKey() != "" {
		text += " on " + quote(c.KeyName)
	}
	if c.ClientName != "" {
		return fmt.Sprintf("%s from %q (%s) through %s", text, c.ClientName, c.Client, c.Node)
	}
	if c.Client != "" {
		text += " from " + c.Client
	}
	return text + " through " + c.Node
}

func quote(k client.KeyName) string {
	text := fmt.Sprintf("%.*q", shownText, k.RawKey())
	if len([]rune(k.RawKey())) > shownText {
		text += "..."
	}
	if k.DB != 0 {
		text += fmt.Sprint(" in database ", k.DB)
	}
	return text
}

func rounded(millis float64) time.Duration { return time.Duration(millis) * time.Millisecond }
