package command

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/resp"
	"github.com/thunderdb/thunderdb/internal/script"
	"github.com/thunderdb/thunderdb/internal/txn"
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
// The key is a guess until the job uses it. After a wrong guess, the job starts again. One that
// declares or uses several keys, or a large collection, goes to the transaction executor instead.

const (
	quickScriptTime  = 20 * time.Millisecond  // a backstop; the count of instructions normally ends it
	lockedScriptTime = 200 * time.Millisecond // in stage 3
	maxScriptTime    = 5 * time.Second

	maxLongRuns    = 4 // bounds the CPU and memory of jobs beyond the quick budget
	maxKeyGuesses  = 3
	maxRemoteBytes = 2 << 20 // of a job that travels to the coordinator
)

// errRunAgain means that a stage has changed nothing and cannot finish the job.
var errRunAgain = errors.New("the script must run again")

// scriptRequest is a job of one script at the client's node.
type scriptRequest struct {
	*Scripts
	client        *Client
	job           job
	keys          [][]byte // that it declares
	mayWrite      bool
	slowToCompile bool
}

func (s *Scripts) newRequest(c *Client, only step, program *script.Program) *scriptRequest {
	r := &scriptRequest{
		Scripts: s, client: c, job: job{grant: c.Grant, seed: rand.Uint32(), steps: []step{only}},
		mayWrite: only.kind == stepScript, slowToCompile: program.Large,
	}
	if r.keys, _, _ = splitScriptArgs(only.args[1:]); len(r.keys) > 0 && len(r.keys[0]) > 0 && len(r.keys[0]) <= MaxKey {
		r.job.key = c.DB.Key(r.keys[0])
	}
	return r
}

func (r *scriptRequest) complete() (outcome, error) {
	several := slices.ContainsFunc(r.keys, func(key []byte) bool { return !bytes.Equal(key, r.keys[0]) })
	for guesses := 0; guesses < maxKeyGuesses && (!several || txn.Of(r.node) == nil); guesses++ {
		done, err := r.runStages()
		if key, wrong := errors.AsType[wrongKeyError](err); wrong {
			r.job.key = []byte(key)
		} else if errors.Is(err, errSecondKey) {
			break
		} else {
			return done, err
		}
	}
	return r.client.transact(&r.job, len(r.keys), nil)
}

func (r *scriptRequest) runStages() (done outcome, err error) {
	if r.job.key != nil && r.mayWrite && !r.slowToCompile && r.job.grant.Check(auth.Write) == nil {
		if done, err = r.runRemotely(true); !errors.Is(err, errRunAgain) {
			return done, err
		}
	}
	// Without waiting for a slot first: the coordinator may only have been short of CPU.
	done, err = r.runLocally(script.Budget{Quick: true}, quickScriptTime)
	if _, exceeded := errors.AsType[script.LimitError](err); !exceeded && !errors.Is(err, errRunAgain) {
		return done, err
	}
	killed, err := r.long.enter()
	if err != nil {
		return done, err
	}
	defer r.long.leave()
	for began := time.Now(); time.Since(began) < maxScriptTime; {
		if done, err = r.runLocally(script.Budget{Cancel: killed}, maxScriptTime); !errors.Is(err, errRunAgain) {
			return done, err
		}
	}
	return done, resp.Error("TRYAGAIN other clients kept changing the key while the script ran; nothing was changed")
}

func (r *scriptRequest) runRemotely(quick bool) (outcome, error) {
	r.job.quick = quick
	args, size := r.job.encode(), 0
	for _, arg := range args {
		size += len(arg) + 64
	}
	if size > maxRemoteBytes {
		return outcome{}, errRunAgain
	}
	return r.update(scriptFunction, args, 1)
}

// runLocally is stages 2 and 3.
func (r *scriptRequest) runLocally(budget script.Budget, limit time.Duration) (outcome, error) {
	var old *kv.Entry
	now := r.clock().UnixMilli() // before the read, so that an entry it finds is live
	if r.job.key != nil {
		replies, err := r.client.perform(kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: r.job.key}})
		if err != nil {
			return outcome{}, err
		}
		if replies[0].Err == nil {
			old = &replies[0].Entry
		}
		if old != nil && collection.TreeOf(old) != 0 {
			return outcome{}, errSecondKey
		}
	}
	began := time.Now()
	budget.Deadline = began.Add(limit)
	next, done, err := r.engine.runOnKey(&r.job, old, now, &budget)
	if err != nil || next == old {
		return done, err
	}
	short := time.Since(began) < lockedScriptTime/2
	if _, err = r.update(commitFunction, encodeCommit(old, next), 0); errors.Is(err, errRunAgain) && short {
		return r.runRemotely(false)
	}
	if errors.Is(err, resp.ErrTooLarge) && notString(next) { // it fits into pages
		err = errSecondKey
	}
	return done, err
}

func (r *scriptRequest) update(function string, args [][]byte, replies int) (outcome, error) {
	results, err := r.client.perform(kv.Op{Verb: kv.Update, Entry: kv.Entry{Key: r.job.key}, Change: &kv.Change{Func: function, Args: args}})
	if err != nil {
		return outcome{}, err
	}
	return decodeAnswer(results[0].Entry.Value, replies)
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
