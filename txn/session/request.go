package session

import (
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/invariant"
	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/txn/format"
)

// State says what a request is waiting for.
type State uint8

const (
	// New is the state before a request is queued. The parts of a sequence stay in it.
	New State = iota
	// Arrived is like Queued, and the reply to the request's frame waits for it.
	Arrived
	// Queued waits for the next batch.
	Queued
	// Parked waits until a lock is released, or a handoff has arrived.
	Parked
	// InBackground waits until its background run has ended.
	InBackground
	// Blocked waits for a write to one of its keys, or for its caller to give up.
	Blocked
	// Finished has a result, or was withdrawn.
	Finished
)

// transitions lists the states that can follow each one.
var transitions = [...][]State{
	New:          {Arrived, Queued},
	Arrived:      {Queued, Parked, InBackground, Blocked, Finished},
	Queued:       {Parked, InBackground, Blocked, Finished},
	Parked:       {Queued, Finished},
	InBackground: {Blocked, Finished},
	Blocked:      {InBackground, Finished},
	Finished:     {},
}

var stateNames = [...]string{"new", "arrived", "queued", "parked", "in the background", "blocked", "finished"}

func (s State) String() string { return stateNames[s] }

// Request is a transaction at the executor.
type Request struct {
	format.Request
	Session *Session
	// Sent is when its frame left the origin.
	Sent, Deadline time.Time
	// MaxAnswer is the size of the largest answer that its origin can take.
	MaxAnswer int
	// Err, unless it is nil, is what the request fails with instead of running again.
	Err error
	// Decided is the last attempt that gave it an outcome. That becomes final only if the attempt succeeds.
	Decided uint64
	// Step is set if the request only carries a step of another request's background run through a batch.
	Step Step
	Progress

	// Only setState changes state.
	state State
	// run is set while the state is InBackground.
	run Run
	// queues are those in which the request waits. It keeps its place there while it runs in the background.
	queues []*waitQueue
	// waitLease covers a large blocked request, and argLease the large arguments of one that outlasts its frame.
	waitLease, argLease *work.Lease
}

// Progress is what a request's runs have cost and found so far.
type Progress struct {
	// Missed is the time of the runs that missed the cache, and Guessed that of the runs that guessed.
	Missed, Guessed time.Duration
	// Times is reported with the result.
	Times work.Times
	// Groups has the groups that the request has used at journal 0, if they are several.
	Groups map[format.Group]bool
	// Pulls counts the handoffs that it has caused.
	Pulls int
	// Pulled is the item of the last handoff, and RepeatedPulls counts how often in a row it was pulled again.
	Pulled        string
	RepeatedPulls int
}

// Run is a request's run in the background.
type Run interface {
	// Finish makes the executor ignore the run, and releases its locks.
	Finish()
}

// Step is a part of a background run that needs a batch.
type Step interface {
	// Owner returns the client's request that the run belongs to.
	Owner() *Request
}

func (r *Request) setState(next State) {
	if invariant.Enabled && !slices.Contains(transitions[r.state], next) {
		invariant.Violated("a request follows its transitions", "request %d (%s) was %v, and is %v", r.ID, r.Program, r.state, next)
	}
	if r.state == Arrived {
		r.Session.arrived--
	}
	if next == Arrived {
		r.Session.arrived++
	}
	if next != InBackground {
		r.run = nil
	}
	r.state = next
}

// State returns the request's state.
func (r *Request) State() State { return r.state }

func (r *Request) inQueue() bool { return r.state == Arrived || r.state == Queued }

// Waits reports whether the request is a waiter at this executor: it is Blocked, or was so before its background run.
func (r *Request) Waits() bool { return r.queues != nil }

// Woken reports whether the request has ever blocked, at any executor.
func (r *Request) Woken() bool { return r.Ticket != 0 }

// Owner returns the client's request, which is r itself unless it carries a step.
func (r *Request) Owner() *Request {
	if r.Step != nil {
		return r.Step.Owner()
	}
	return r
}

// KeepArgs prepares the request for outlasting its frame. It returns how much memory is leased for its arguments.
func (r *Request) KeepArgs(pool *work.Pool) (leased int, err error) {
	size := format.ListBytes(r.Args)
	if size > work.Free && r.argLease == nil {
		r.argLease, err = pool.Admit(size)
		if err != nil {
			return 0, err
		}
	}
	if size < format.FrameBytes {
		r.Args = format.CloneList(r.Args) // this frees the rest of the frame
	}
	return r.argLease.Bytes(), nil
}

// CallerIsThere reports whether the executor may commit for the request without asking its origin.
func (r *Request) CallerIsThere() bool {
	if x := r.Session.exchange; x != nil && time.Since(x.sent) < format.SlowAfter/5 {
		return true
	}
	if r.Waits() {
		return false
	}
	return !r.Watched || time.Since(r.Sent) < format.SlowAfter
}
