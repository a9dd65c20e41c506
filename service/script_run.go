package service

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/internal/pubqueue"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/service/redis/command"
	"github.com/thunderdb/thunderdb/service/redis/script"
)

// A coordinator evaluates updates in batches while it holds their keys' locks, so it must not run a
// script that might take long. A script on one key goes through up to three stages:
//
//  1. QuickScript: at the key's coordinator, with a quick budget. Nearly all scripts finish here.
//  2. LocalScript: at the client's node, on a copy of the key and without locks. The result is committed
//     only if the key is unchanged. Read-only scripts and those without a key start here.
//  3. If the key did change and the script proved short: at the coordinator with a larger budget, so
//     that quicker writers cannot starve it. Otherwise stage 2 repeats.
//
// The key is a guess until the script uses it.

const (
	maxLocalTime   = 3 * command.MaxScriptTime // of stages 2 and 3, including the waits for memory and CPU
	maxRemoteBytes = 2 << 20                   // of a job that travels to the coordinator
)

// scriptRun is a job of one script, and what its attempts have found out about it.
type scriptRun struct {
	s    *Session
	job  command.Job
	keys int        // that it declares
	task *work.Task // set during runLong

	mayWrite, declaresSeveral bool
	slow                      bool // to compile, or to run on the current key
	guesses                   int  // of its key that were wrong
	needsExecutor             bool
}

func (sc *Scripting) newRun(only command.Step, program *script.Program) *scriptRun {
	s := sc.session
	keys, _, _ := command.SplitScriptArgs(only.Args[1:])
	r := &scriptRun{
		s: s, job: command.Job{Grant: s.Grant, Seed: rand.Uint32(), Traced: s.Traced != nil, Steps: []command.Step{only}, Roster: s.Roster}, keys: len(keys),
		mayWrite: only.Kind == command.StepScript && s.Grant.Check(auth.Write) == nil, slow: program.Large,
		declaresSeveral: severalKeys(keys),
	}
	r.job.Slots = s.Slots
	r.job.Ordered = s.Publications != nil
	if len(keys) > 0 && len(keys[0]) > 0 && len(keys[0]) <= command.MaxKey {
		r.job.Key = s.DB.Key(keys[0])
	}
	return r
}

// complete makes attempts until one finishes the script. The others change nothing.
func (r *scriptRun) complete() (done command.Outcome, err error) {
	for slowToCompile := r.slow; ; {
		route := r.s.Route(&Job{script: r})
		switch route {
		case QuickScript:
			done, err = r.runRemotely(true)
		case LocalScript:
			done, err = r.runHere()
		default:
			return r.s.executeTraced(&r.job, r.keys)
		}
		switch key, wrong := errors.AsType[command.WrongKeyError](err); {
		case wrong:
			r.job.Key = []byte(key)
			r.guesses++
			r.slow = slowToCompile
		case errors.Is(err, command.ErrSecondKey):
			r.needsExecutor = true
		case errors.Is(err, command.ErrRunAgain) && route == QuickScript:
			r.slow = true
		default:
			return done, err
		}
	}
}

// runHere is stages 2 and 3. It first tries without waiting for the pool, because the coordinator may only
// have been short of CPU.
func (r *scriptRun) runHere() (command.Outcome, error) {
	quick := &attemptMeter{pool: r.s.pool}
	done, err := r.runLocally(script.Budget{Quick: true, Meter: quick}, command.QuickScriptTime)
	r.keep(quick.lease, &done)
	if _, exceeded := errors.AsType[script.LimitError](err); !exceeded && !errors.Is(err, command.ErrRunAgain) && !quick.exceeded {
		return done, err
	}
	return r.runLong()
}

// keep leaves the client with as much of a run's lease as its outcome needs.
func (r *scriptRun) keep(lease *work.Lease, done *command.Outcome) {
	if done.Size() <= work.Free {
		lease.Release()
		return
	}
	lease.Set(done.Size())
	r.s.work.results().Keep(lease)
}

// attemptMeter gives a quick run at the client's node a little memory, if that is free.
type attemptMeter struct {
	pool     *work.Pool
	lease    *work.Lease
	usage    work.Usage
	exceeded bool
}

func (m *attemptMeter) Use(k work.Kind, bytes int) error {
	need := m.usage.Raise(k, bytes)
	if need <= work.Free {
		return nil
	}
	if m.lease == nil {
		m.lease = m.pool.Empty(work.Small)
	}
	m.exceeded = m.exceeded || need > m.pool.SmallBytes() || !m.lease.TryGrow(need)
	if m.exceeded {
		return command.ErrRunAgain
	}
	return nil
}

func (*attemptMeter) Yield() (time.Duration, error) { return 0, nil }

// runLong repeats stages 2 and 3 with the full budget.
func (r *scriptRun) runLong() (done command.Outcome, err error) {
	allowed := timelimit.Of(maxLocalTime)
	if at := r.s.Deadline(); !at.IsZero() { // leaves time for the commit
		allowed = min(allowed, time.Until(at)-min(time.Until(at)/5, 2*time.Second))
	}
	ctx, cancel := context.WithTimeout(work.WithHolder(context.Background(), r.s.work.results()), allowed)
	defer cancel()
	r.s.request.depart()
	defer r.s.request.arrive()
	lease, err := r.s.pool.Run(ctx, 0, func(t *work.Task) (err error) {
		r.task = t
		defer func() { r.task = nil }()
		for began := time.Now(); time.Since(began) < timelimit.Of(command.MaxScriptTime); {
			if done, err = r.runLocally(script.Budget{Cancel: t.Interrupted(), Meter: t}, command.MaxScriptTime); !errors.Is(err, command.ErrRunAgain) {
				return err
			}
		}
		return resp.Error("TRYAGAIN other clients kept changing the key while the script ran; nothing was changed")
	})
	switch {
	case err == nil:
		r.keep(lease, &done)
	case errors.Is(err, work.ErrNoCPU):
		err = replyError{resp.Error("TRYAGAIN script aborted, nothing was changed: " + work.NoCPUText), work.ErrNoCPU}
	case errors.Is(err, work.ErrDeadline):
		err = script.ErrTime
	case errors.Is(err, work.ErrBusy), errors.Is(err, work.ErrTooLarge):
		err = command.Rejection(err)
	}
	return done, err
}

func (r *scriptRun) runRemotely(quick bool) (command.Outcome, error) {
	r.job.Quick = quick
	op := r.job.Update()
	size := 0
	for _, arg := range op.Change.Args {
		size += len(arg) + 64
	}
	if size > maxRemoteBytes {
		return command.Outcome{}, command.ErrRunAgain
	}
	return r.update(op, 1)
}

// runLocally is one attempt of stage 2, and stage 3 if that applies.
func (r *scriptRun) runLocally(budget script.Budget, limit time.Duration) (command.Outcome, error) {
	var old *kv.Entry
	now := r.s.Now().UnixMilli() // before the read, so that an entry it finds is live
	if r.job.Key != nil {
		replies, err := r.perform(kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: r.job.Key}})
		if err != nil {
			return command.Outcome{}, err
		}
		if replies[0].Err == nil {
			old = &replies[0].Entry
		}
		if old != nil && collection.TreeOf(old) != 0 {
			return command.Outcome{}, command.ErrSecondKey
		}
	}
	if _, err := budget.Meter.Yield(); err != nil { // the waits so far do not extend the limit
		return command.Outcome{}, err
	}
	began := time.Now()
	budget.Deadline = began.Add(timelimit.Of(limit))
	next, answer, err := r.s.Scripts.engine.RunOnKey(&r.job, old, now, &budget)
	r.s.work.results().Spend(work.Times{Running: time.Since(began)})
	if err != nil {
		return command.Outcome{}, err
	}
	done, err := command.DecodeAnswer(answer, 1)
	if err != nil || next == old {
		return done, err
	}
	short := time.Until(budget.Deadline) > timelimit.Of(limit)-command.LockedScriptTime/2
	done.ID, err = r.commit(old, next, done.Messages)
	if errors.Is(err, command.ErrRunAgain) && short {
		return r.runRemotely(false)
	}
	if errors.Is(err, resp.ErrTooLarge) && next != nil && collection.TypeOf(next.ContentType) != collection.String { // it fits into pages
		err = command.ErrSecondKey
	}
	return done, err
}

// commit stores the result of a local run if its key is unchanged. It returns the ID of the messages if they were queued.
func (r *scriptRun) commit(old, next *kv.Entry, messages []kv.Op) (pubqueue.ID, error) {
	if r.s.mayAttach(messages) {
		done, err := r.update(command.Commit(r.job.Key, old, next, messages...), 0)
		mayWorkWithout := errors.Is(err, command.ErrJobFormat) || errors.Is(err, resp.ErrTooLarge)
		if !mayWorkWithout {
			return done.ID, err
		}
	}
	_, err := r.update(command.Commit(r.job.Key, old, next), 0)
	return pubqueue.ID{}, err
}

// perform gives up the task's CPU meanwhile, because the operation may wait for another task.
func (r *scriptRun) perform(op kv.Op) (replies []node.Reply, err error) {
	if r.task == nil {
		return r.s.Scripting.cluster.Perform(op)
	}
	_ = r.task.Idle(func() { replies, err = r.s.Scripting.cluster.Perform(op) }) // the task's next Yield fails too
	return replies, err
}

func (r *scriptRun) update(op kv.Op, replies int) (command.Outcome, error) {
	wasUnrepeatable := r.s.Unrepeatable
	results, err := r.perform(op)
	if err != nil {
		return command.Outcome{}, err
	}
	done, err := command.DecodeAnswer(results[0].Entry.Value, replies)
	_, wrongKey := errors.AsType[command.WrongKeyError](err)
	if wrongKey || errors.Is(err, command.ErrRunAgain) || errors.Is(err, command.ErrSecondKey) {
		r.s.Unrepeatable = wasUnrepeatable // the update has changed nothing, so clients may retry a later failure
	}
	return done, err
}
