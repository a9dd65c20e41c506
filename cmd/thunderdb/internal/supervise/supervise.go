// Package supervise runs a command that must have ended by a deadline, which its caller keeps extending.
//
// On Unix, the command stays in the caller's process group, so the kernel gives it the terminal and the group's signals.
// Two more processes of this program help. The supervisor is the command's parent, and enforces the deadline from a session
// of its own, so the deadline also holds if the caller or its group is killed or stopped. The witness stays in the group,
// and reports which signals the group gets.
package supervise

import (
	"context"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
)

// checkEvery is how soon a process notices what no event reports, such as a new deadline or a suspension of the machine.
const checkEvery = 50 * time.Millisecond

// Command describes what to run. It inherits the standard streams.
type Command struct {
	Args []string // starting with the program, which is looked up in PATH
	Env  []string

	// Deadline returns when the command and its descendants get SIGKILL, and Grace is how much earlier they get SIGTERM.
	// After SIGTERM, a later deadline has no effect.
	Deadline func() time.Time
	Grace    time.Duration
	Held     context.Context // Its end begins the grace period at once.
}

// Outcome says how a command has ended.
type Outcome struct {
	Code        int  // its exit code, or 128 plus the number of the signal that killed it
	Stopped     bool // It or a descendant was ended because of the deadline or of Held.
	Interrupted bool // SIGINT has killed it.
}

// phase is how far the end of a command has come. It never goes back.
type phase int

const (
	running phase = iota
	terminating
	killing
)

// countdown decides when a command is to be ended.
type countdown struct {
	deadline time.Time
	grace    time.Duration
	phase    phase
}

// extend moves the deadline, unless the command is already being ended.
func (c *countdown) extend(deadline time.Time) {
	if c.phase == running {
		c.deadline = deadline
	}
}

// stop leaves the command at most its grace period.
func (c *countdown) stop(now time.Time) {
	if timelimit.Left(now, c.deadline) > c.grace {
		c.deadline = now.Add(c.grace)
	}
	c.phase = max(c.phase, terminating)
}

// advance returns the phase at the given time.
func (c *countdown) advance(now time.Time) phase {
	switch left := timelimit.Left(now, c.deadline); {
	case left <= 0:
		c.phase = killing
	case left <= c.grace:
		c.phase = max(c.phase, terminating)
	}
	return c.phase
}
