package health

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/thunderdb/thunderdb/internal/vocab/backlog"
	"github.com/thunderdb/thunderdb/internal/vocab/problemkind"
	"github.com/thunderdb/thunderdb/internal/vocab/remedy"
)

// Load describes the last five to ten seconds of a node. Commands are named without their keys.
type Load struct {
	// Executor is true if the node runs transactions. ExecutorBusy is the fraction of the time that its
	// executor was busy, and ExecutorWait is the mean time that a request waited for it.
	Executor     bool          `json:"executor,omitempty"`
	ExecutorBusy float64       `json:"executor_busy,omitempty"`
	ExecutorWait time.Duration `json:"executor_wait,omitempty"`
	// ExecutorRunning and LongRunning are the shares of the time in which it ran transactions in batches, and long
	// ones in the background.
	ExecutorRunning float64 `json:"executor_running,omitempty"`
	LongRunning     float64 `json:"long_running,omitempty"`
	// Unfinished names the commands of this node's clients that have been in progress for over a second.
	Unfinished []string `json:"unfinished,omitempty"`
	// ExecutorCommands has the commands of this node's clients that ran longest at any executor, in seconds per second.
	ExecutorCommands map[string]float64 `json:"executor_commands,omitempty"`
	// MemoryWaiters is the mean number of requests waiting for memory.
	MemoryWaiters float64 `json:"memory_waiters,omitempty"`
	// MemoryCommands has those of its commands that waited longest for memory, here or at the executor, in seconds per second.
	MemoryCommands map[string]float64 `json:"memory_commands,omitempty"`
	// Overload is nil unless the node cannot keep up with its clients. It is for the packages of this module.
	Overload *backlog.Report `json:"overload,omitempty"`
}

// Loads holds the Load of each node that has reported one.
type Loads map[string]*Load

// An executor is saturated if commands run for saturatedRunning of the time, or if it is busy with
// anything and requests wait long. The alert in deploy/prometheus has similar rules.
const (
	saturatedRunning = 0.6
	saturatedBusy    = 0.9
	saturatedWait    = 50 * time.Millisecond
	noticedWaiters   = 0.3
	dominantPart     = 0.75 // share of all executors' work above which one executor is blamed for all commands
	named            = 3    // commands in a warning
)

// Warnings reports the saturated executors, and the nodes on which requests wait for memory.
func (all Loads) Warnings() (out []Problem) {
	running := map[string]float64{}
	waiting := map[string]float64{}
	var finished, allRunning float64
	var unfinished []string
	for _, l := range all {
		unfinished = append(unfinished, l.Unfinished...)
		allRunning += l.ExecutorRunning
		allRunning += l.LongRunning
		for command, share := range l.ExecutorCommands {
			running[command] += share
			finished += share
		}
		for command, share := range l.MemoryCommands {
			waiting[command] += share
		}
	}
	inProgress := ""
	slices.Sort(unfinished)
	if unfinished != nil {
		unfinished = slices.Compact(unfinished)
		inProgress = "; in progress for long: " + strings.Join(unfinished[:min(named, len(unfinished))], ", ")
	}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		l := all[name]
		total := l.ExecutorRunning + l.LongRunning
		hasBacklog := l.ExecutorBusy >= saturatedBusy && l.ExecutorWait >= saturatedWait
		if l.Executor && (total >= saturatedRunning || hasBacklog) {
			what := fmt.Sprintf("the transaction executor on %s is saturated", name)
			switch {
			case total < saturatedRunning/4:
				what += ", mostly waiting for replicas" + leading(running, " while executors run ")
			case finished < saturatedRunning/4:
			case total < dominantPart*allRunning: // a client's node does not report where its commands ran
				what += leading(running, "; all executors together mostly run ")
			default:
				what += leading(running, ", mostly by ")
			}
			out = append(out, Problem{
				Kind: problemkind.ExecutorSaturated, State: OK, Warning: "executor", Node: name, What: what + inProgress,
				Advice: remedy.Manual(remedy.ReduceLoad,
					"Its transactions, scripts and queues are delayed. Spread independent keys over the nodes with hash tags or separate databases. "+
						"`thunderdb top` shows the clients and keys, and any slow disk.", name),
			})
		}
		if l.MemoryWaiters >= noticedWaiters {
			out = append(out, Problem{
				Kind: problemkind.MemoryPressure, State: OK, Warning: "memory", Node: name,
				What: fmt.Sprintf("requests on %s are waiting for memory%s%s", name, leading(waiting, ", mostly "), inProgress),
				Advice: remedy.Manual(remedy.ReduceLoad,
					"Read large collections in pages, send fewer large requests at once, or give the node more memory. `thunderdb top` shows the clients and keys.", name),
			})
		}
	}
	return render(out, nil)
}

// leading lists the commands with the largest shares after intro, or returns "" if there are none.
func leading(shares map[string]float64, intro string) string {
	const negligible = 0.05
	total := 0.0
	for _, share := range shares {
		total += share
	}
	var parts []string
	for _, command := range slices.SortedFunc(maps.Keys(shares), func(a, b string) int { return cmp.Or(cmp.Compare(shares[b], shares[a]), cmp.Compare(a, b)) }) {
		if len(parts) < named && shares[command] > negligible*total {
			parts = append(parts, fmt.Sprintf("%s (%.0f%%)", command, 100*shares[command]/total))
		}
	}
	if parts == nil {
		return ""
	}
	return intro + strings.Join(parts, ", ")
}
