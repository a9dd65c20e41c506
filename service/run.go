package service

import (
	"bytes"
	"errors"

	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/service/redis/command"
	"github.com/thunderdb/thunderdb/service/watch/notify"
	"github.com/thunderdb/thunderdb/txn"
)

// This file runs commands on keys. Its errors are error replies.

// Admit returns an error if the cluster has not enabled a command's feature level. A MULTI must admit
// all its commands before it runs any.
func (s *Service) Admit(cmd *command.Command) error {
	if err := s.CheckFeature(cmd.Level, cmd.Name); err != nil {
		return command.Rejection(err)
	}
	return nil
}

// Plan checks a command on the route PerKey or AllKeys, and appends its operations to ops; see command.Planner. The
// caller passes those of one or more commands to Start or StartAtomic, and the results of each to Finish.
func (s *Session) Plan(plan *command.Plan, cmd *command.Command, args [][]byte, ops *[]kv.Op) error {
	s.planner.DB = s.DB
	return s.planner.Plan(plan, s.Grant, cmd, args, ops)
}

// Fold is [command.Planner.Fold]. It folds nothing while keyspace events are wanted, because each command has its own.
func (s *Session) Fold(plan *command.Plan, cmd *command.Command, args [][]byte, previous *kv.Op) bool {
	folded := s.Notifications.Wanted() == 0 && s.planner.Fold(plan, cmd, args, previous)
	if folded {
		s.request.sample(previous.Key)
	}
	return folded
}

// Finish is [command.Planner.Finish].
func (s *Session) Finish(plan *command.Plan, args [][]byte, ops []kv.Op, replies []node.Reply) error {
	return s.planner.Finish(plan, args, ops, replies)
}

// Run runs a command by itself on the route that Route has returned. Blocking needs a waiter, and fails
// with txn.ErrUnblocked if the wait ends without a result.
func (s *Session) Run(route Route, j *Job, waiter txn.Waiter) (resp.Value, error) {
	switch route {
	case PerKey, AllKeys:
		return s.runPlanned(route, j)
	}
	if err := j.Data.Authorize(s.Grant, s.DB, j.Args); err != nil {
		return resp.Value{}, err
	}
	if waiter != nil && j.Data.Name == "xreadgroup" && s.Notifications.Wanted()&notify.Stream != 0 {
		// It may create its consumer before it blocks, and a run that blocks has no answer to carry events.
		if reply, err := s.Run(Executor, j, nil); err != nil || !bytes.Equal(reply.Append(nil), resp.NullArray().Append(nil)) {
			return reply, err
		}
	}
	job := command.Job{Grant: s.Grant, Waits: waiter != nil, Steps: []command.Step{{Kind: command.StepCommand, DB: s.DB, Args: j.Args}}}
	done, err := s.execute(&job, len(j.Args), waiter)
	if err != nil {
		return resp.Value{}, err
	}
	s.Publish(done.Messages)
	return done.Replies[0], done.Replies[0].EncodedErr()
}

// runPlanned runs a command on the route PerKey or AllKeys.
func (s *Session) runPlanned(route Route, j *Job) (resp.Value, error) {
	var plan command.Plan
	var ops []kv.Op
	if err := s.Plan(&plan, j.Data, j.Args, &ops); err != nil {
		return plan.Reply, err
	}
	var replies []node.Reply
	if route == AllKeys {
		_, replies = s.StartAtomic(ops, []int{len(ops)}).Next()
		s.trace.operations(ops, replies)
	} else {
		replies = s.performAll(ops)
	}
	err := s.Finish(&plan, j.Args, ops, replies)
	return plan.Reply, err
}

// execute runs a job on about that many keys at the executor. Its error is an error reply,
// txn.ErrUnblocked, or kv.ErrPrecondition if a watched key has changed.
func (s *Session) execute(job *command.Job, keys int, waiter txn.Waiter) (command.Outcome, error) {
	s.request.noteSteps(job.Steps)
	req := job.Request()
	req.Keys = keys
	req.Waiter = waiter
	isScriptOnOneKey := job.Key != nil && keys <= 1
	if isScriptOnOneKey { // During an outage, the key's claim may belong to the substitute.
		req.Detour = txn.SubstituteOrWait
	}
	answer, err := s.transact(req)
	switch {
	case err == nil:
		return command.DecodeParts(answer, len(job.Steps))
	case errors.Is(err, txn.ErrUnblocked), errors.Is(err, kv.ErrPrecondition):
		return command.Outcome{}, err
	case len(job.Attached) > 0 && lacksMemory(err): // The transaction may fit without its messages.
		unordered := *job
		unordered.Ordered = false
		unordered.Attached = nil
		return s.execute(&unordered, keys, waiter)
	case job.Flushes() && (lacksMemory(err) || errors.Is(err, kv.ErrConflict)):
		return command.Outcome{}, resp.Error(command.WriteFailure(err).Error() + "; " + command.FlushAdvice)
	}
	return command.Outcome{}, command.WriteFailure(err)
}

// lacksMemory reports whether a transaction has changed nothing because of its size.
func lacksMemory(err error) bool {
	return (errors.Is(err, txn.ErrTooLarge) || errors.Is(err, work.ErrTooLarge)) && !command.MayHaveCommitted(err)
}
