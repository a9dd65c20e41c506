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
	"errors"
	"reflect"
	"sync"
	"time"

	lua "github.com/yuin/gopher-lua"

	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/internal/network/resp"
)

// Host runs a script's commands.
type Host interface {
	// Call runs a command and may keep its arguments. An error aborts the script, which cannot catch
	// it; ordinary failures are error replies.
	Call(args [][]byte, from Caller) (resp.Value, error)
	// Permits reports whether the client may run a command. It fails if the command is invalid.
	Permits(args [][]byte) (bool, error)
}

// Caller is the place in a script that calls a command. It is valid during that call.
type Caller struct{ state *lua.LState }

// IgnoresReply reports whether the call is a statement, so that only an error matters.
func (c Caller) IgnoresReply() bool {
	if c.state == nil {
		return false
	}
	frame, _ := c.state.GetStack(0)
	return reflect.ValueOf(frame).Elem().FieldByName("frame").Elem().FieldByName("NRet").Int() == 0 // it is not exported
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

	// Meter is told the memory of runs, and may pause or stop them. Pauses extend Deadline. Without
	// it, nothing limits their memory.
	Meter work.Meter

	steps int
}

// Check returns ErrTime if the deadline has passed, or the Meter's error.
func (b *Budget) Check() error {
	if b.Meter != nil && !b.Quick { // the steps bound a quick run, however busy the machine is
		waited, err := b.Meter.Yield()
		b.Deadline = b.Deadline.Add(waited)
		if errors.Is(err, work.ErrDeadline) && !errors.Is(err, work.ErrNoCPU) {
			return ErrTime
		} else if err != nil {
			return err
		}
	}
	if time.Until(b.Deadline) < 0 {
		return ErrTime
	}
	return nil
}

// LimitError is the error reply of a run that exceeded a limit.
type LimitError string

func (e LimitError) Error() string { return "ERR script aborted, nothing was changed: " + string(e) }

// The reasons for aborting a run.
const (
	ErrTime   = LimitError("it exceeded the time limit")
	ErrDepth  = LimitError("stack overflow")
	ErrKilled = LimitError("Script killed by user with SCRIPT KILL")
)

var quickMachines = sync.Pool{New: func() any { return newMachine(quickLimits) }}

// Run runs the program and returns its reply for resp.Encoded. A Lua error becomes an error reply,
// and the commands before it stay in effect. If Run returns an error, a LimitError or that of the host or the meter,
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
