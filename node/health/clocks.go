package health

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/vocab/problemkind"
	"github.com/thunderdb/thunderdb/internal/vocab/remedy"
	"github.com/thunderdb/thunderdb/kv"
)

// ClockOffset bounds the difference between a node's clock and the observer's. Positive values mean that the
// node is ahead. The width of the range is the duration of the measurement.
type ClockOffset struct{ Min, Max time.Duration }

// Beyond returns how far a clock is certainly ahead of another one, or behind it if negative.
func (o ClockOffset) Beyond(other ClockOffset) time.Duration {
	return max(0, o.Min-other.Max) + min(0, o.Max-other.Min)
}

// DescribeOffset returns a phrase such as "3.2s ahead of" or "1h0m0s behind".
func DescribeOffset(d time.Duration) string {
	precision := 100 * time.Millisecond
	if d.Abs() >= time.Minute {
		precision = time.Second
	}
	if d < 0 {
		return fmt.Sprintf("%v behind", -d.Round(precision))
	}
	return fmt.Sprintf("%v ahead of", d.Round(precision))
}

// skewedClocks finds the nodes whose clocks differ by more than replicas tolerate. Of two such nodes it
// blames the one that disagrees with more others, and both if that is a tie.
func (v *View) skewedClocks() (out []Problem) {
	names := slices.Sorted(maps.Keys(v.Stats))
	names = slices.DeleteFunc(names, func(name string) bool { return v.Stats[name].Clock == nil })
	clocks := make([]ClockOffset, len(names))
	for i, name := range names {
		clocks[i] = *v.Stats[name].Clock
	}
	conflicts := make([][]int, len(names))
	for i := range clocks {
		for j := range clocks {
			if clocks[i].Beyond(clocks[j]).Abs() > kv.MaxAhead {
				conflicts[i] = append(conflicts[i], j)
			}
		}
	}
	for i, name := range names {
		if len(conflicts[i]) == 0 {
			continue
		}
		j := slices.MinFunc(conflicts[i], func(a, b int) int { return len(conflicts[a]) - len(conflicts[b]) })
		offset := clocks[i].Beyond(clocks[j])
		p := Problem{
			Kind: problemkind.ClockSkew, State: Degraded, Node: name,
			What: fmt.Sprintf("the clock of %s is %s that of %s", name, DescribeOffset(offset), names[j]),
		}
		wrong := []string{name}
		switch margin := len(conflicts[i]) - len(conflicts[j]); {
		case margin > 0:
			p.What = fmt.Sprintf("the clock of %s is %s the majority", name, DescribeOffset(offset))
		case margin == 0 && offset > 0:
			p.Node = ""
			p.What += ", and no majority shows which is right"
			wrong = append(wrong, names[j])
		default: // it is reported for the other node
			continue
		}
		p.Advice = remedy.Advise("%v, or if that changes nothing, %v. No restart is needed. Replicas reject writes across a skew of more than %v.",
			remedy.Manual(remedy.SynchronizeClocks, "Synchronize the clock on "+list(wrong)+" with NTP", wrong...),
			remedy.Manual(remedy.SynchronizeClocks, "on all nodes", slices.Sorted(maps.Keys(v.Stats))...), kv.MaxAhead)
		out = append(out, p)
	}
	return out
}

// futureTimestamps reports the nodes whose clocks were set back after they had issued timestamps.
// While clocks disagree, it is the clock that may be wrong, and not the timestamps.
func (v *View) futureTimestamps(nodes []string) (out []Problem) {
	if len(v.skewedClocks()) > 0 {
		return nil
	}
	for _, name := range nodes {
		if ahead := v.Stats[name].Future; ahead > 0 {
			out = append(out, Problem{
				Kind: problemkind.FutureTimestamps, State: OK, Warning: "clock", Node: name,
				What: fmt.Sprintf("the timestamps of %s are %s its clock, which was set back", name, DescribeOffset(ahead)),
				Advice: remedy.Manual(remedy.Wait,
					fmt.Sprintf("Leave the clock correct: this ends in %s, and a restart does not shorten it. "+
						"Until then, a flush of over 1,000 keys is refused. "+
						"To stop such timestamps sooner, replace the node (docs/operate/change-the-cluster.md).", formatDuration(ahead))),
			})
		}
	}
	return out
}
