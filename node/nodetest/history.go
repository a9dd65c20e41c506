package nodetest

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/anishathalye/porcupine"
)

// History records client operations on a few keys and their results, to check them for linearizability: each
// key must behave as a register on which every operation takes effect atomically, at some point between its
// call and its return (Herlihy and Wing, 1990). Its methods are safe for concurrent use.
//
// Timestamps come from a counter. On a fake clock, many operations would get the same time, and would wrongly
// count as concurrent.
type History struct {
	now atomic.Int64
	mu  sync.Mutex // guards ops
	ops []porcupine.Operation
}

// action is the kind of an operation.
type action int

const (
	reading  action = iota
	setting         // a put or a delete
	swapping        // a compare-and-swap, which may fail spuriously (see excused)
	appending
)

// register is what a key holds. The zero register is a key that is absent.
type register struct {
	exists bool
	value  string
}

// String returns the value, quoted.
func (r register) String() string {
	if !r.exists {
		return "nothing"
	}
	return fmt.Sprintf("%q", r.value)
}

// input is a client's request.
type input struct {
	key      string
	do       action
	old, new register // Only swaps use old. For an append, new is the suffix.
}

// output is the result that the client received.
type output struct {
	unknown bool // The operation may or may not have taken effect.
	held    register
	swapped bool
}

// begin returns the time at which an operation begins.
func (h *History) begin() int64 { return h.now.Add(1) }

// end records a finished operation. If its outcome is unknown, it may take effect at any later time or never.
// An infinite return time covers both cases, because the checker can then order it last.
func (h *History) end(client int, in input, began int64, out output) {
	ended := h.now.Add(1)
	if out.unknown {
		ended = math.MaxInt64
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.ops = append(h.ops, porcupine.Operation{ClientId: client, Input: in, Call: began, Output: out, Return: ended})
}

// Len returns the number of recorded operations.
func (h *History) Len() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.ops)
}

// Check returns an error unless the history is linearizable. It also returns an error if checking one key takes
// longer than patience, where 0 means no limit. Call it outside a [Bubble], because the fake clock does not
// advance during the check.
func (h *History) Check(patience time.Duration) error { return h.check(registers, patience) }

// errInconclusive is returned if a checker has given up. That is no violation.
var errInconclusive = errors.New("the checker has timed out")

// check verifies each key's history against model. It reports a violation even if another key is inconclusive.
func (h *History) check(model porcupine.Model, patience time.Duration) error {
	var inconclusive error
	h.mu.Lock()
	ops := append([]porcupine.Operation(nil), h.ops...)
	h.mu.Unlock()
	for _, of := range byKey(ops) {
		key := of[0].Input.(input).key
		switch porcupine.CheckOperationsTimeout(model, prune(of), patience) {
		case porcupine.Illegal:
			return fmt.Errorf("the history of %q is not linearizable:%s", key, describe(of))
		case porcupine.Unknown:
			inconclusive = fmt.Errorf("%w after %v on the %d operations of %q", errInconclusive, patience, len(of), key)
		}
	}
	return inconclusive
}

// registers is the model of one key.
var registers = porcupine.Model{
	Init: func() any { return register{} },
	Step: func(state, in, out any) (bool, any) {
		return step(state.(register), in.(input), out.(output))
	},
	DescribeOperation: func(in, out any) string { return text(in.(input), out.(output)) },
}

// step reports whether out is a valid result of applying in to the register held, and returns the new state.
func step(held register, in input, out output) (bool, register) {
	switch in.do {
	case reading:
		return out.held == held, held
	case setting:
		return true, in.new
	case appending:
		next := register{exists: true, value: held.value + in.new.value}
		return out.unknown || out.held == next, next
	}
	if out.unknown || out.swapped == (held == in.old) {
		if held == in.old {
			return true, in.new
		}
		return true, held
	}
	return excused(in, out), held
}

// excused reports whether a rejected swap is valid regardless of the key's value. A swap compares versions, and
// a value can get a new version without any client write: a read or a rejected swap may rewrite it to make sure
// that it persists. A swap can therefore fail although the expected value is present. This does not apply to a
// swap that expects an absent key, which has no version.
func excused(in input, out output) bool {
	return in.do == swapping && !out.unknown && !out.swapped && in.old.exists
}

func text(in input, out output) string {
	said := "ok"
	if out.unknown {
		said = "unknown"
	}
	switch in.do {
	case reading:
		return fmt.Sprintf("read %s", out.held)
	case setting:
		return fmt.Sprintf("set %s: %s", in.new, said)
	case appending:
		return fmt.Sprintf("append %s: %s, %s", in.new, said, out.held)
	}
	if !out.unknown && !out.swapped {
		said = "refused"
	}
	return fmt.Sprintf("swap %s for %s: %s", in.old, in.new, said)
}

// byKey groups operations by key. The groups are ordered by their first operation.
func byKey(ops []porcupine.Operation) [][]porcupine.Operation {
	var out [][]porcupine.Operation
	at := map[string]int{}
	for _, op := range ops {
		key := op.Input.(input).key
		i, known := at[key]
		if !known {
			i = len(out)
			at[key] = i
			out = append(out, nil)
		}
		out[i] = append(out[i], op)
	}
	return out
}

// prune drops operations on one key that can be assumed never to have taken effect, because each of them
// doubles the checker's search space. It drops a write if its outcome is unknown, no client saw its unique
// value, and it began too late to explain any rejected swap.
func prune(ops []porcupine.Operation) []porcupine.Operation {
	var seen []string // the values that clients observed
	var refused int64 // when the last rejected swap returned
	for _, op := range ops {
		in := op.Input.(input)
		out := op.Output.(output)
		switch {
		case in.do == reading, in.do == appending:
			seen = append(seen, out.held.value)
		case in.do == swapping && !out.unknown && !out.swapped && !excused(in, out):
			refused = max(refused, op.Return)
			fallthrough
		case in.do == swapping:
			seen = append(seen, in.old.value)
		}
	}
	// A delete always counts as observed, because absence is not unique to one write. Values are matched as
	// substrings, because other clients may have appended to them.
	shown := func(r register) bool {
		return !r.exists || slices.ContainsFunc(seen, func(value string) bool { return strings.Contains(value, r.value) })
	}
	var out []porcupine.Operation
	for _, op := range ops {
		if op.Output.(output).unknown && !shown(op.Input.(input).new) && op.Call > refused {
			continue
		}
		out = append(out, op)
	}
	return out
}

// describe formats operations, one per line.
func describe(ops []porcupine.Operation) string {
	lines := ""
	for _, op := range ops {
		end := fmt.Sprint(op.Return)
		if op.Return == math.MaxInt64 {
			end = ""
		}
		lines += fmt.Sprintf("\n  %d-%s client %d: %s", op.Call, end, op.ClientId, text(op.Input.(input), op.Output.(output)))
	}
	return lines
}
