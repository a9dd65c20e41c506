package service

import (
	"errors"
	"fmt"
	"math/rand/v2"

	"github.com/dustin/go-humanize"

	"github.com/thunderdb/thunderdb/internal/base/work"
	"github.com/thunderdb/thunderdb/internal/engine/command"
	"github.com/thunderdb/thunderdb/internal/engine/txn"
	"github.com/thunderdb/thunderdb/internal/vocab/resp"
	"github.com/thunderdb/thunderdb/kv"
)

// This file has WATCH and EXEC. Its errors are error replies, or kv.ErrPrecondition if a watched key
// has changed. As in Redis, a command that fails does not stop the others.

// watches is a session's watched keys.
type watches struct {
	keys   map[string]watched // by stored key
	memory *work.Holder
	bytes  int
	// The node keeps the tombstones that were written since the first WATCH, until unpin.
	since int64
	unpin func()
}

// watched is the state of a key when it was watched.
type watched struct {
	// version is that of its last write, or zero if none is known.
	version kv.Version
	// tombstone says that the key was missing and version covers deletes and expired entries, so
	// that a key that is created and removed again counts as changed.
	tombstone bool
}

// condition returns the condition that the key has not changed. since is as in kv.Condition.
func (w watched) condition(since int64) *kv.Condition {
	if w.tombstone {
		return &kv.Condition{Match: []kv.Version{w.version}, Matches: true, Tombstones: true, Since: since}
	}
	return command.IfVersion(w.version) // which also fails once the key has expired
}

// Watching reports whether the session has watched keys.
func (s *Session) Watching() bool { return len(s.watches.keys) > 0 }

// Watch makes the next MULTI conditional on keys being unchanged.
func (s *Session) Watch(keys [][]byte) error {
	w := &s.watches
	if s.optional.pinner != nil && w.unpin == nil {
		w.since, w.unpin = s.optional.pinner.PinTombstones()
	}
	stored := make([][]byte, len(keys))
	for i, key := range keys {
		stored[i] = s.DB.Key(key)
	}
	if err := s.holdWatches(stored); err != nil {
		return err
	}
	states, err := s.observe(stored, &kv.Condition{Tombstones: true})
	if w.keys == nil {
		w.keys = map[string]watched{}
	}
	for i, state := range states {
		if _, again := w.keys[string(stored[i])]; !again {
			w.keys[string(stored[i])] = state
		}
	}
	return err
}

// holdWatches takes the memory for more watched keys, which stays until Unwatch.
func (s *Session) holdWatches(keys [][]byte) error {
	const watchBytes, copies = 384, 3 // also of the conditions that EXEC sends
	count, bytes := len(s.watches.keys), s.watches.bytes
	for _, key := range keys {
		if _, again := s.watches.keys[string(key)]; !again {
			count, bytes = count+1, bytes+watchBytes+copies*len(key)
		}
	}
	if limit := s.pool.Capacity() / 2; bytes > limit { // EXEC needs as much again
		return resp.Error(fmt.Sprintf("ERR watching %d keys needs more memory than the node's limit of %s for one connection; use UNWATCH",
			count, humanize.IBytes(uint64(limit))))
	}
	if s.watches.memory == nil {
		s.watches.memory = s.newHolder()
	}
	if err := s.watches.memory.Reserve(s.ctx, s.pool, bytes); err != nil {
		return command.Rejection(err)
	}
	s.setWatchBytes(bytes)
	return nil
}

// setWatchBytes marks a connection with many watches as holding memory, so that it cannot idle while others wait.
func (s *Session) setWatchBytes(bytes int) {
	s.usage.room.Conn.Hold(max(0, bytes-work.Free) - max(0, s.watches.bytes-work.Free))
	s.watches.bytes = bytes
}

// Unwatch forgets all watched keys.
func (s *Session) Unwatch() {
	w := &s.watches
	if w.unpin != nil {
		w.unpin()
	}
	if w.bytes > 0 {
		w.memory.Release()
		s.setWatchBytes(0)
	}
	w.keys, w.since, w.unpin = nil, 0, nil
}

// observe reads the state of stored keys, and keeps none of their values. tombstones is the condition of the reads.
func (s *Session) observe(keys [][]byte, tombstones *kv.Condition) ([]watched, error) {
	ops := make([]kv.Op, len(keys))
	for i, key := range keys {
		ops[i] = kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: key}, If: tombstones}
		if err := command.Check(s.Grant, &ops[i]); err != nil {
			return nil, err
		}
	}
	states, results := make([]watched, len(keys)), s.Start(ops)
	for i := range states {
		op, replies := results.Next(1)
		if tombstones != nil && lacksTombstones(&replies[0]) {
			return s.observe(keys, nil)
		}
		if err := command.Failure(op, replies); err != nil {
			return nil, err
		}
		if missing := replies[0].Err != nil; !missing || tombstones != nil {
			states[i] = watched{replies[0].Entry.Version, missing}
		}
	}
	return states, nil
}

// ErrNeedsExecutor is returned by ExecOnKey for a MULTI that has changed nothing, and must take the route Executor.
// An operation returns its replies in one copy, which that route does not need memory for.
var ErrNeedsExecutor = errors.New("the transaction needs too much memory for an operation on its key")

// ExecOnKey runs a MULTI on the route OneKeyMulti, and returns the array of its replies.
func (s *Session) ExecOnKey(calls []Call) (resp.Value, error) {
	commands := make([][][]byte, len(calls))
	for i := range calls {
		commands[i] = calls[i].Args
	}
	ops := []kv.Op{command.Exec(s.onlyKey(calls), commands)}
	if err := command.Check(s.Grant, &ops[0]); err != nil {
		return resp.Value{}, err
	}
	w, watching := s.watches.keys[string(ops[0].Key)]
	if watching {
		ops[0].If = w.condition(s.watches.since)
	}
	replies := s.performAll(ops)
	if w.tombstone && lacksTombstones(&replies[0]) {
		ops[0].If = watched{}.condition(0)
		replies = s.performAll(ops)
	}
	if watching && errors.Is(replies[0].Err, kv.ErrPrecondition) && !command.MayHaveWritten(&ops[0], &replies[0]) {
		return resp.Value{}, kv.ErrPrecondition
	}
	if errors.Is(replies[0].Err, txn.ErrTooLarge) {
		return resp.Value{}, ErrNeedsExecutor
	}
	return resp.Encoded(replies[0].Entry.Value), command.Failure(ops, replies)
}

// Exec runs the atomic ones among calls on the route Executor, and returns their replies.
// If guarded is set, the watched keys must be unchanged.
func (s *Session) Exec(calls []Call, guarded bool) ([]resp.Value, error) {
	job := command.Job{Grant: s.Grant, Slots: s.jobSlots(), Seed: rand.Uint32(), Traced: s.Traced != nil, Steps: make([]command.Step, 0, len(calls))}
	if guarded {
		for key, w := range s.watches.keys {
			job.Watches = append(job.Watches, command.Watch{Key: []byte(key), Unchanged: w.condition(s.watches.since)})
		}
	}
	keys := len(job.Watches)
	for i := range calls {
		if c := &calls[i]; c.Atomic() {
			job.Steps, keys = append(job.Steps, s.stepOf(c)), keys+(len(c.Args)+1)/2
		}
	}
	if keys == 0 {
		return nil, nil
	}
	done, err := s.execute(&job, keys, nil)
	s.conclude(&done)
	return done.Replies, err
}

func (s *Session) stepOf(c *Call) command.Step {
	if c.Script == nil {
		return command.Step{Kind: command.StepCommand, DB: c.DB, Args: c.Args}
	}
	step, _, err := s.scriptStep(c.Script, c.Args)
	if step.DB = c.DB; err != nil {
		return command.Step{Kind: command.StepError, Args: [][]byte{[]byte(err.Error())}}
	}
	return step
}
