// Package supervise runs a command that must have ended by a deadline, which its caller keeps extending.
//
// On Unix, a second process of this program, the supervisor, is the command's parent and enforces the deadline. So the
// deadline also holds if the caller is killed or stopped. The caller, the supervisor and the command each have their
// own process group, so a signal to the caller's group reaches the command exactly once, by [Job.Signal].
package supervise

import (
	"io"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
)

// checkEvery is how soon a supervisor notices what no event reports, such as a suspension of the machine.
const checkEvery = 50 * time.Millisecond

// Command describes what to run.
type Command struct {
	Args           []string // starting with the program, which is looked up in PATH
	Env            []string
	Stdin          io.Reader
	Stdout, Stderr io.Writer

	// Deadline is when the command gets SIGKILL, and Grace how much earlier it gets SIGTERM.
	Deadline time.Time
	Grace    time.Duration
}

// Outcome says how a command has ended.
type Outcome struct {
	Code    int  // its exit code, or 128 plus the number of the signal that killed it
	Stopped bool // It was ended because of the deadline or of Job.Stop.
	// Interrupted is set if SIGINT has killed it in the foreground of a terminal. The caller should then die from SIGINT
	// too, because only that ends the script of a shell.
	Interrupted bool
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
