package health

import (
	"fmt"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/vocab/remedy"
)

// This file decides which problems are transient, and so need no action:
//
//  1. A problem is transient only if a background task ends it, and that task is making progress.
//  2. Nothing is transient while another fault needs action, because that fault may block the task.
//  3. Every other problem that affects the state has advice.

// How long a task may make no progress before it counts as stalled.
const (
	stallAfter       = time.Minute
	hintsStallAfter  = 15 * time.Second // delivery is retried every second
	repairStallAfter = 3 * time.Minute  // a round that fails is repeated after a minute
)

// Stalls is how long each of a node's background tasks has made no progress. A task with nothing
// to do has 0.
type Stalls struct {
	Startup   time.Duration `json:"startup,omitempty"` // see Stats.Waits
	Rebalance time.Duration `json:"rebalance,omitempty"`
	Repair    time.Duration `json:"repair,omitempty"`
	Hints     time.Duration `json:"hints,omitempty"`
	// HintTarget is the member that has not accepted hints for that long, and HintError the reason, if known.
	HintTarget string `json:"hint_target,omitempty"`
	HintError  string `json:"hint_error,omitempty"`
}

// task is the background work that normally ends a problem.
type task struct {
	node     string        // the node that runs the task, and whose log has details
	reported bool          // false if the node has sent no report
	idle     time.Duration // time since the task last made progress
	limit    time.Duration // the idle time after which the task counts as stalled
}

func (t task) progressing() bool { return t.reported && t.idle < t.limit }

// taskOf returns a task of one node.
func (v *View) taskOf(name string, limit time.Duration, idle func(*Stalls) time.Duration) task {
	t := task{node: name, limit: limit}
	if stalls := v.Stats[name].Stalls; stalls != nil {
		t.reported = true
		t.idle = idle(stalls)
	}
	return t
}

// startup is the task that makes a node serve. During a rebalance, the node may be waiting for that.
func (v *View) startup(name string) task {
	if v.Change != nil {
		return v.rebalance()
	}
	return v.taskOf(name, stallAfter, func(s *Stalls) time.Duration { return s.Startup })
}

// rebalance returns the rebalance as a task. It counts as making progress if any node that it waits for does.
func (v *View) rebalance() task {
	idle := func(s *Stalls) time.Duration { return s.Rebalance }
	best := v.taskOf(v.Self, stallAfter, idle)
	if v.Change == nil {
		return best
	}
	for _, name := range v.Change.WaitingFor {
		t := v.taskOf(name, stallAfter, idle)
		switch {
		case t.progressing():
			return t
		case !t.reported:
			best = t
		case best.reported:
			best.node = name
		}
	}
	if own := v.taskOf(v.Self, stallAfter, idle); own.progressing() {
		return own
	}
	return best
}

// repair is a node's anti-entropy repair, which pauses during a rebalance.
func (v *View) repair(name string) task {
	if v.Change != nil {
		return v.rebalance()
	}
	return v.taskOf(name, repairStallAfter, func(s *Stalls) time.Duration { return s.Repair })
}

// endedBy returns p as transient if all tasks are making progress, and otherwise with advice.
func (p Problem) endedBy(tasks ...task) Problem {
	at := slices.IndexFunc(tasks, func(t task) bool { return !t.progressing() })
	if at < 0 {
		p.Transient = true
		return p
	}
	t := tasks[at]
	switch {
	case t.reported:
		p.Advice = remedy.Advise("There has been no progress for %v. %v", formatDuration(t.idle), investigate(t.node))
	case p.State != OK:
		text := fmt.Sprintf("If this persists, check the log of %s, which does not report its progress.", t.node)
		p.Advice = remedy.Manual(remedy.Investigate, text, t.node)
	}
	return p
}

// withAdvice makes the first problem, which is the headline, carry the most specific advice. It also
// applies rule 2. The problems are sorted worst first.
func withAdvice(problems []Problem) []Problem {
	at := slices.IndexFunc(problems, func(p Problem) bool { return needsAction(p) && p.isDiagnosed() })
	if at < 0 {
		at = slices.IndexFunc(problems, needsAction)
	}
	if at < 0 {
		return problems
	}
	if cause := problems[at]; cause.State == problems[0].State {
		copy(problems[1:], problems[:at])
		problems[0] = cause
	} else {
		problems[0].replaceAdvice(cause.advice())
	}
	for i := range problems {
		p := &problems[i]
		if p.Transient && p.State != OK && p.advice().IsZero() {
			p.replaceAdvice(remedy.Manual(remedy.ResolveOther, "Resolve the first problem, which may block this one."))
		}
		p.Transient = false
	}
	return problems
}
