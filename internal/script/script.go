// Package script runs Lua 5.1 scripts as Redis does, in a sandbox that limits their time, memory and
// depth. A run depends only on its [Input] and leaves nothing behind for the next one.
//
// Parser, compiler and virtual machine are those of github.com/yuin/gopher-lua, which has no limits
// and differs from the reference implementation in places. Both are corrected from outside:
//
//   - rewrite.go turns the operations that allocate or differ into calls of operator.go.
//   - meter.go counts instructions and memory.
//   - The lib_*.go files replace the standard library with metered functions, and add Redis's.
package script

import (
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/resp"
)

// Host runs a script's commands.
type Host interface {
	// Call runs a command and may keep its arguments. An error aborts the script, which cannot catch
	// it; ordinary failures are error replies.
	Call(args [][]byte) (resp.Value, error)
	// Permits reports whether the client may run a command. It fails if the command is invalid.
	Permits(args [][]byte) (bool, error)
}

// Input is everything that a run can observe.
type Input struct {
	Keys, Args [][]byte
	Host       Host
	Seed       uint32 // for math.random
}

// Budget limits one run, or several consecutive runs together.
type Budget struct {
	// Deadline is required.
	Deadline time.Time
	// Quick lowers all limits to what takes about a millisecond, and uses a pooled interpreter.
	Quick bool
	// Cancel, if closed, aborts the run with ErrKilled.
	Cancel <-chan struct{}

	steps int
}

// LimitError is the error reply of a run that exceeded a limit.
type LimitError string

func (e LimitError) Error() string { return "ERR script aborted, nothing was changed: " + string(e) }

// The reasons for aborting a run.
const (
	ErrTime   = LimitError("it exceeded the time limit")
	ErrMemory = LimitError("it exceeded the memory limit of 64 MiB")
	ErrDepth  = LimitError("stack overflow")
	ErrReply  = LimitError("its reply exceeds the limit of 16 MiB")
	ErrKilled = LimitError("Script killed by user with SCRIPT KILL")
)

var quickMachines = sync.Pool{New: func() any { return newMachine(quickLimits) }}

// Run runs the program and returns its reply for resp.Encoded. A Lua error becomes an error reply,
// and the commands before it stay in effect. If Run returns an error, a LimitError or the host's,
// the caller must discard the effects of all commands.
func (p *Program) Run(in Input, budget *Budget) ([]byte, error) {
	if !budget.Quick {
		return newMachine(fullLimits).execute(p, in, budget)
	}
	m := quickMachines.Get().(*machine)
	reply, err := m.execute(p, in, budget)
	quickMachines.Put(m)
	return reply, err
}
