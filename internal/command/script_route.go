package command

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/resp"
	"github.com/thunderdb/thunderdb/internal/script"
	"github.com/thunderdb/thunderdb/kv"
)

// A coordinator evaluates updates in batches while it holds their keys' locks, so it must not run a
// script that might take long. A job goes through up to three stages:
//
//  1. At the key's coordinator, with a quick budget. Nearly all scripts finish here.
//  2. At the client's node, on a copy of the key and without locks. The result is committed only if
//     the key is unchanged. Read-only jobs and those without a key start here.
//  3. If the key did change and the job proved short: at the coordinator with a larger budget, so
//     that quicker writers cannot starve it. Otherwise stage 2 repeats.
//
// The key is a guess until the job uses it. After a wrong guess, the job starts again.

const (
	quickScriptTime  = 20 * time.Millisecond  // a backstop; the count of instructions normally ends it
	lockedScriptTime = 200 * time.Millisecond // in stage 3
	maxScriptTime    = 5 * time.Second

	maxLongRuns    = 4 // bounds the CPU and memory of jobs beyond the quick budget
	maxKeyGuesses  = 8
	maxRemoteBytes = 2 << 20 // of a job that travels to the coordinator
)

// errRunAgain means that a stage has changed nothing and cannot finish the job.
var errRunAgain = errors.New("the script must run again")

// scriptRequest is a job at the client's node.
type scriptRequest struct {
	*Scripts
	client        *ScriptClient
	job           scriptJob
	condition     *kv.Condition // from WATCH
	mayWrite      bool
	slowToCompile bool
}

func (s *Scripts) newRequest(c *ScriptClient) *scriptRequest {
	return &scriptRequest{Scripts: s, client: c, job: scriptJob{db: c.DB, grant: c.Grant, seed: rand.Uint32()}}
}

// complete runs the job, publishes its messages and returns its replies.
func (r *scriptRequest) complete() ([]byte, error) {
	for range maxKeyGuesses {
		outcome, err := r.runStages()
		key, wrong := errors.AsType[wrongKeyError](err)
		switch {
		case wrong && r.condition != nil:
			return nil, ErrSecondKey
		case wrong:
			r.job.key = []byte(key)
			continue
		case err != nil:
			return nil, err
		case len(outcome.messages) > 0:
			r.client.Publish(outcome.messages)
		}
		return outcome.replies, nil
	}
	return nil, fmt.Errorf("%w, but it chose a different one in each run", ErrSecondKey)
}

func (r *scriptRequest) runStages() (outcome scriptOutcome, err error) {
	if r.job.key != nil && r.mayWrite && !r.slowToCompile && r.job.grant.Check(auth.Write) == nil {
		if outcome, err = r.runRemotely(true); !errors.Is(err, errRunAgain) {
			return outcome, err
		}
	}
	// Without waiting for a slot first: the coordinator may only have been short of CPU.
	outcome, err = r.runLocally(script.Budget{Quick: true}, quickScriptTime)
	if _, exceeded := errors.AsType[script.LimitError](err); !exceeded && !errors.Is(err, errRunAgain) {
		return outcome, err
	}
	killed, err := r.long.enter()
	if err != nil {
		return outcome, err
	}
	defer r.long.leave()
	for began := time.Now(); time.Since(began) < maxScriptTime; {
		if outcome, err = r.runLocally(script.Budget{Cancel: killed}, maxScriptTime); !errors.Is(err, errRunAgain) {
			return outcome, err
		}
	}
	return outcome, resp.Error("TRYAGAIN other clients kept changing the key while the script ran; nothing was changed")
}

func (r *scriptRequest) runRemotely(quick bool) (scriptOutcome, error) {
	args, size := r.job.encode(quick), 0
	for _, arg := range args {
		size += len(arg) + 64
	}
	if size > maxRemoteBytes {
		return scriptOutcome{}, errRunAgain
	}
	return r.update(scriptFunction, args)
}

// runLocally is stages 2 and 3.
func (r *scriptRequest) runLocally(budget script.Budget, limit time.Duration) (scriptOutcome, error) {
	var old *kv.Entry
	now := r.clock().UnixMilli() // before the read, so that an entry it finds is live
	if r.job.key != nil {
		replies, err := r.client.perform(kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: r.job.key}})
		if err != nil {
			return scriptOutcome{}, err
		}
		if replies[0].Err == nil {
			old = &replies[0].Entry
		}
	}
	began := time.Now()
	budget.Deadline = began.Add(limit)
	next, outcome, err := r.engine.run(&r.job, old, now, &budget)
	if err != nil || next == old && r.condition == nil {
		return outcome, err
	}
	short := time.Since(began) < lockedScriptTime/2
	if _, err = r.update(commitFunction, encodeCommit(old, next)); errors.Is(err, errRunAgain) && short {
		return r.runRemotely(false)
	}
	return outcome, err
}

func (r *scriptRequest) update(function string, args [][]byte) (scriptOutcome, error) {
	op := kv.Op{Verb: kv.Update, Entry: kv.Entry{Key: r.job.key}, If: r.condition, Change: &kv.Change{Func: function, Args: args}}
	replies, err := r.client.perform(op)
	switch {
	case err == nil:
		return decodeAnswer(replies[0].Entry.Value)
	case errors.Is(replies[0].Err, kv.ErrPrecondition) && !MayHaveWritten(&op, &replies[0]):
		err = kv.ErrPrecondition
	}
	return scriptOutcome{}, err
}

// longRuns admits the jobs that exceed the quick budget.
type longRuns struct {
	slots  chan struct{}
	mu     sync.Mutex    // guards killed
	killed chan struct{} // closed and replaced by kill
}

func (l *longRuns) enter() (killed <-chan struct{}, err error) {
	select {
	case l.slots <- struct{}{}:
	case <-time.After(2 * maxScriptTime):
		return nil, resp.Error("BUSY too many long-running scripts on this node; retry, or abort them with SCRIPT KILL")
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.killed, nil
}

func (l *longRuns) leave() { <-l.slots }

// kill aborts the running jobs, and reports whether there were any.
func (l *longRuns) kill() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	running := len(l.slots) > 0
	close(l.killed)
	l.killed = make(chan struct{})
	return running
}
