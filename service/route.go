package service

import (
	"bytes"
	"time"

	"github.com/thunderdb/thunderdb/internal/limits/overload"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/service/redis/command"
)

// Route says where a job runs. docs/design/requests.md gives the reasons.
type Route uint8

// The routes.
const (
	// PerKey sends one operation to the coordinator of each key: a plain read or write, or an atomic
	// update. A pipeline sends those of many commands together, if its Order allows that; see ordered.go.
	PerKey Route = iota + 1
	// OneKeyMulti sends a whole MULTI to its only key's coordinator, as one atomic update.
	OneKeyMulti
	// QuickScript runs a script at its only key's coordinator, with a small budget.
	QuickScript
	// LocalScript runs a script at this node on a copy of its key, and commits if that is unchanged.
	LocalScript
	// AllKeys performs the operations of a plain command on several keys, such as MGET or MSET, atomically.
	AllKeys
	// Executor runs the job as a transaction.
	Executor
	// Blocking is Executor for a command that may wait there.
	Blocking
	// Sequence runs the jobs of a pipeline at the executor, in order and in one commit.
	Sequence
	// Separate leaves each job of a pipeline to its own route.
	Separate
)

func (r Route) String() string {
	return [...]string{"", "per key", "one-key MULTI", "quick script", "local script", "all keys", "executor", "blocking", "sequence", "separate"}[r]
}

const (
	// maxUpdateCalls bounds a MULTI at a key's coordinator, where each command copies the whole value. The
	// executor moves a growing collection into pages instead.
	maxUpdateCalls = 256
	// maxKeyGuesses is how often a script may turn out to use another key than expected.
	maxKeyGuesses = 3
)

// Call is a command with its arguments. Data is set for a command on keys, and Script for EVAL and its
// variants. Any other command is run by the front end.
type Call struct {
	Data   *command.Command
	Script *ScriptCommand
	DB     namespace.ID
	Args   [][]byte
}

// Atomic reports whether the call can be part of a transaction.
func (c *Call) Atomic() bool { return c.Data != nil || c.Script != nil }

// Job is a command on keys, a MULTI, a script, or a pipeline of those.
type Job struct {
	// A command has Data and Args. MayBlock is set if its client can wait.
	Data     *command.Command
	Args     [][]byte
	MayBlock bool

	// A MULTI has Multi, and the Bytes that its calls take. It includes the session's watched keys.
	Multi []Call
	Bytes int

	// No part of a pipeline may block, and no key be watched.
	Pipeline []Part

	script *scriptRun
}

// MaxCommandBytes returns the size limit of one Redis command.
func (s *Service) MaxCommandBytes() int { return max(16<<20, 2*s.Value) }

// Route decides where a job runs. A script is routed again whenever an attempt finds out that it uses
// other keys or more time.
//
// An operation on the first three routes can still meet a key that a transaction is using, or a large
// collection. The node then hands it to the executor; see txn.Layer.Complete.
func (s *Session) Route(j *Job) Route {
	if j.Data != nil {
		switch _, blocks := s.BlockTime(j); {
		case blocks:
			return Blocking
		case s.needsAllKeys(j.Data, j.Args):
			return AllKeys
		case !j.Data.Transactional(j.Args):
			return PerKey
		}
		return Executor
	}
	if r := j.script; r != nil {
		switch {
		case r.needsExecutor, r.guesses >= maxKeyGuesses, r.declaresSeveral:
			return Executor
		case r.job.Key != nil && r.mayWrite && !r.slow:
			return QuickScript
		}
		return LocalScript
	}
	if j.Pipeline != nil {
		if s.worthSequence(j.Pipeline) {
			return Sequence
		}
		return Separate
	}
	oneKey := j.Bytes <= s.MaxCommandBytes() && s.onlyKey(j.Multi) != nil
	if oneKey && len(j.Multi) <= maxUpdateCalls {
		return OneKeyMulti
	}
	return Executor
}

// KindOf returns the kind of a command on keys, and false if it bypasses the gate.
func (s *Session) KindOf(j *Job) (kind overload.Kind, gated bool) {
	switch route := s.Route(j); {
	case route == Blocking:
		return 0, false
	case route != Executor && j.Data.Access == command.Read:
		return overload.Read, true
	case route == PerKey:
		return overload.Write, true
	}
	return overload.Transaction, true
}

// BlockTime returns how long a command may wait, where 0 means forever, and whether it may wait at all.
func (s *Session) BlockTime(j *Job) (wait time.Duration, blocks bool) {
	if j.Data.Timeout == nil || !j.MayBlock {
		return 0, false
	}
	return j.Data.Timeout(j.Args, s.Now().UnixMilli())
}

// onlyKey returns the stored key that all calls and watches share, or nil.
func (s *Session) onlyKey(calls []Call) (stored []byte) {
	var key []byte
	for i := range calls {
		if calls[i].Data == nil {
			return nil
		}
		its, ok := calls[i].Data.OnlyKey(calls[i].Args)
		if !ok || (i > 0 && !bytes.Equal(its, key)) {
			return nil
		}
		key = its
	}
	if len(calls) > 0 {
		stored = s.DB.Key(key)
	}
	for watched := range s.Watched.keys {
		if watched != string(stored) {
			return nil
		}
	}
	return stored
}
