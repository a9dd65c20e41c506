package service

import (
	"errors"
	"math/rand/v2"

	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/service/redis/command"
	"github.com/thunderdb/thunderdb/service/redis/scriptstore"
	"github.com/thunderdb/thunderdb/txn"
)

// This file has EXEC. Its errors are error replies, or kv.ErrPrecondition if a watched key
// has changed. As in Redis, a command that fails does not stop the others.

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
	w, watching := s.Watched.keys[string(ops[0].Key)]
	if watching {
		ops[0].If = s.Watched.unchanged(w)
	}
	replies := s.performTraced(ops)
	s.Watched.retries.finish(s.Watched.keys, w.paged, replies[0].Err)
	if watching && errors.Is(replies[0].Err, kv.ErrPrecondition) && !command.MayHaveWritten(&ops[0], &replies[0]) {
		return resp.Value{}, kv.ErrPrecondition
	}
	if errors.Is(replies[0].Err, txn.ErrTooLarge) {
		return resp.Value{}, ErrNeedsExecutor
	}
	if s.Traced != nil {
		s.Traced.Used(nil)
	}
	return resp.Encoded(replies[0].Entry.Value), command.Failure(ops, replies)
}

// Multi is a MULTI on the route Executor. Its caller adds the commands, calls Exec, and then takes a reply for each. Until
// Exec has committed, nothing changes. An error from any method aborts the transaction.
type Multi struct {
	s    *Session
	job  command.Job
	keys int // about how many the job uses
	// scripting holds back its changes in scripts. Those are not part of the job, because other nodes cache scripts.
	scripting Scripting
	scripts   *scriptstore.Pending
	changes   []scriptChange
	deletions []*MassDeletion

	// added counts the commands, and answered those whose replies were taken.
	added, answered int
	// settled has the results of the commands that are no steps of the job, by their number.
	settled map[int]settledResult
	replies []resp.Value // of the steps
}

type settledResult struct {
	reply resp.Value
	err   error
}

// scriptChange is what the command with a number does to the stored scripts.
type scriptChange struct {
	command int
	apply   scriptstore.Change
}

// NewMulti starts a MULTI of about so many commands, which is guarded by the watched keys.
func (s *Session) NewMulti(commands int) *Multi {
	m := &Multi{s: s, scripting: s.Scripting, scripts: scriptstore.NewPending(&s.Scripts.store), settled: map[int]settledResult{}}
	m.scripting.store = m.scripts
	m.job = command.Job{Grant: s.Grant, Slots: s.Slots, Seed: rand.Uint32(), Traced: s.Traced != nil, Steps: make([]command.Step, 0, commands)}
	for key, w := range s.Watched.keys {
		m.job.Watches = append(m.job.Watches, command.Watch{Key: []byte(key), Unchanged: s.Watched.unchanged(w)})
	}
	m.keys = len(m.job.Watches)
	return m
}

// Add adds a command on keys, a script or a listing.
func (m *Multi) Add(c *Call) error {
	step, err := m.scripting.stepOf(c)
	if err != nil && command.Retryable(err) { // Its script could not be read.
		return err
	}
	var declared [][]byte
	if c.Script != nil {
		declared, _, _ = command.SplitScriptArgs(c.Args[2:])
	}
	m.job.Steps = append(m.job.Steps, step)
	m.keys += max(len(declared), (len(c.Args)+1)/2)
	m.finishCommand()
	return nil
}

// AddFlush adds a flush of the call's database, or of node.AllDatabases.
func (m *Multi) AddFlush(c *Call, db int) {
	deletion, err := m.s.checkFlush(db, m.job.Slots)
	if err != nil {
		m.AddFailure(err)
		return
	}
	step := command.Step{Kind: command.StepFlushDB, DB: c.DB, Args: c.Args}
	if db == node.AllDatabases {
		step.Kind = command.StepFlushAll
	}
	m.job.Steps = append(m.job.Steps, step)
	m.keys++
	m.deletions = append(m.deletions, deletion)
	m.finishCommand()
}

// AddScriptCommand adds a subcommand of SCRIPT that reads or changes the stored scripts.
func (m *Multi) AddScriptCommand(cmd *ScriptCommand, args [][]byte) error {
	reply, err := m.scripting.Run(cmd, args)
	if err != nil && command.Retryable(err) {
		return err
	}
	m.settled[m.added] = settledResult{reply: reply, err: err}
	m.finishCommand()
	return nil
}

// AddFailure adds a command that only has an error reply.
func (m *Multi) AddFailure(err error) {
	m.settled[m.added] = settledResult{err: err}
	m.finishCommand()
}

func (m *Multi) finishCommand() {
	for _, change := range m.scripts.TakeChanges() {
		m.changes = append(m.changes, scriptChange{command: m.added, apply: change})
	}
	m.added++
}

// Flushes reports whether Exec will flush a database.
func (m *Multi) Flushes() bool { return len(m.deletions) > 0 }

// Exec runs the transaction if the watched keys are unchanged.
//
// messages are those of its PUBLISH commands. Exec returns their numbers of receivers, or none if it leaves them to the
// caller. After an error the caller must not publish them, because the executor may have done so.
func (m *Multi) Exec(messages []kv.Op) (receivers []int, err error) {
	for _, deletion := range m.deletions {
		if err := deletion.Begin(); err != nil {
			return nil, command.Rejection(err)
		}
	}
	done, err := m.commit(messages)
	for _, deletion := range m.deletions {
		deletion.endTransaction(err)
	}
	if err != nil {
		return nil, err
	}
	m.replies = done.Replies
	m.changeScripts() // That comes first, because a message may name a script.
	if len(m.job.Attached) == 0 || !done.HasID() {
		m.s.conclude(&done)
		return nil, nil
	}
	ofScripts := len(done.Messages)
	done.Messages = append(done.Messages, m.job.Attached...)
	return m.s.conclude(&done)[ofScripts:], nil
}

func (m *Multi) commit(messages []kv.Op) (command.Outcome, error) {
	s := m.s
	if m.keys == 0 {
		return command.Outcome{}, nil
	}
	m.job.Ordered = s.Publications != nil
	if s.mayAttach(messages) {
		m.job.Attached = messages
	}
	done, err := s.executeTraced(&m.job, m.keys)
	s.Watched.retries.finish(s.Watched.keys, true, err)
	return done, err
}

// changeScripts applies the changes to the stored scripts. A failure becomes the reply of its command.
func (m *Multi) changeScripts() {
	traced := m.s.Traced
	m.s.Traced = nil // These updates are not the job's.
	defer func() { m.s.Traced = traced }()
	for _, change := range m.changes {
		if err := change.apply(); err != nil {
			m.settled[change.command] = settledResult{err: err}
		}
	}
}

// NextReply returns the reply of the next command after Exec has succeeded. That of a step is encoded, even if it is
// an error.
func (m *Multi) NextReply() (resp.Value, error) {
	result, isSettled := m.settled[m.answered]
	m.answered++
	if isSettled {
		return result.reply, result.err
	}
	reply := m.replies[0]
	m.replies = m.replies[1:]
	return reply, nil
}

func (s *Session) stepOf(c *Call) command.Step {
	step, _ := s.Scripting.stepOf(c) // The step has the error.
	return step
}

// stepOf returns the step for a call. After an error, that is a step which replies with it.
func (sc *Scripting) stepOf(c *Call) (command.Step, error) {
	if c.Script == nil {
		return command.Step{Kind: command.StepCommand, DB: c.DB, Args: c.Args}, nil
	}
	step, _, err := sc.step(c.Script, c.Args)
	step.DB = c.DB
	if err != nil {
		return command.Step{Kind: command.StepError, Args: [][]byte{[]byte(err.Error())}}, err
	}
	return step, nil
}
