package caspaxos

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/attempt"
)

// acceptor is a single replica that records the rounds it sees.
type acceptor struct {
	held     map[string]kv.Entry
	promised []kv.Op
	rounds   []string
	floor    kv.Version
	trace    []byte  // accepted last
	refuse   error   // the next accept
	preVote  []error // the result of every pre-vote
}

func (a *acceptor) Read(_ context.Context, ops []kv.Op) (results []kv.Result) {
	a.rounds = append(a.rounds, "read")
	for _, op := range ops {
		results = append(results, kv.Result{Entry: a.local(op.Key)})
	}
	return results
}

func (a *acceptor) PreVote(context.Context, []kv.Op) []error { return a.preVote }

func (a *acceptor) Prepare(_ context.Context, ops []kv.Op) Promises {
	a.rounds, a.promised = append(a.rounds, "prepare"), ops
	return a
}

func (a *acceptor) Accept(_ context.Context, ops []kv.Op) []kv.Result {
	a.rounds = append(a.rounds, "accept")
	results := make([]kv.Result, len(ops))
	for i, op := range ops {
		results[i].Err = a.refuse
		if a.refuse == nil {
			a.held[string(op.Key)], a.trace = op.Entry, op.Tag
		}
	}
	a.refuse = nil
	return results
}

func (a *acceptor) Result(_ context.Context, i int) kv.Result {
	return kv.Result{Entry: a.local(a.promised[i].Key)}
}
func (a *acceptor) Floor(int) kv.Version             { return a.floor }
func (a *acceptor) Stable(context.Context, int) bool { return true }
func (a *acceptor) Withdraw(context.Context, []int)  { a.rounds = append(a.rounds, "withdraw") }
func (a *acceptor) local(key []byte) kv.Entry        { return a.held[string(key)] }

// setUp returns an acceptor, and a function that runs appends and checks which rounds they took.
func setUp(t *testing.T) (*acceptor, func(rounds string, ops ...kv.Op) []kv.Result) {
	a, clock := &acceptor{held: map[string]kv.Entry{}}, uint64(100)
	p := New(Config{
		Now:     func() int64 { return 0 },
		BackOff: func(context.Context, int, time.Duration) bool { return true },
		Stamp: func(_ context.Context, above kv.Version) (kv.Version, error) {
			clock = max(clock, above.Time) + 1
			return kv.Version{Time: clock, Node: 1 << 32}, nil
		},
		Evaluate: func(op *kv.Op, old *kv.Entry, v kv.Version, _ int64) (kv.Entry, kv.Result, bool) {
			next := kv.Entry{Value: []byte(string(old.Value) + string(op.Value)), Version: v}
			return next, kv.Result{Entry: next}, len(op.Value) > 0
		},
	})
	return a, func(rounds string, ops ...kv.Op) []kv.Result {
		t.Helper()
		results := make([]kv.Result, len(ops))
		a.rounds = nil
		p.Run(t.Context(), a, ops, results, a.local)
		if got := strings.Join(a.rounds, " "); got != rounds {
			t.Errorf("rounds %q, want %q", got, rounds)
		}
		return results
	}
}

func appending(key, value string) kv.Op {
	return kv.Op{Verb: kv.Update, Entry: kv.Entry{Key: []byte(key), Value: []byte(value)}}
}

func TestOperationsShareRoundsAndGetAscendingVersions(t *testing.T) {
	t.Parallel()
	a, run := setUp(t)
	results := run("prepare accept", appending("j", "x"), appending("k", "a"), appending("k", "b"))[1:]
	results = append(results, run("accept", appending("k", "c"), appending("k", "d"))...)
	var last kv.Version
	for i, r := range results {
		if r.Err != nil || string(r.Entry.Value) != "abcd"[:i+1] || r.Entry.Version.Compare(last) <= 0 {
			t.Errorf("operation %d: %+v after version %v", i, r, last)
		}
		last = r.Entry.Version
	}
	if a.held["k"].Version != last {
		t.Errorf("%v is stored, and %v was returned", a.held["k"].Version, last)
	}
	run("read", appending("k", ""), appending("absent", ""))
}

func TestRetriesOnlyWhatNoReplicaStored(t *testing.T) {
	t.Parallel()
	a, run := setUp(t)
	a.refuse = kv.ErrConflict
	run("prepare accept prepare accept", appending("k", "a"))
	a.refuse = attempt.ErrContended
	if r := run("accept", appending("k", "b"))[0]; !errors.Is(r.Err, attempt.ErrContended) || r.Entry.Version.IsZero() {
		t.Errorf("got %+v", r)
	}
	run("prepare accept", appending("k", "c")) // the successor is used up
}

func TestWithdrawsThePromiseOfAnEntryThatNoStoreTakes(t *testing.T) {
	t.Parallel()
	for _, refusal := range []error{kv.ErrFull, kv.ErrTooLarge} {
		a, run := setUp(t)
		a.refuse = refusal
		if r := run("prepare accept withdraw", appending("k", "a"))[0]; !errors.Is(r.Err, refusal) {
			t.Errorf("got %v, want %v", r.Err, refusal)
		}
		run("prepare accept", appending("k", "b"))
		a.refuse = refusal
		run("accept", appending("k", "c")) // It has no promise.
		a.refuse = attempt.ErrContended
		run("prepare accept", appending("k", "d")) // A replica may have stored it.
	}
}

func TestBarrierStopsALateAttempt(t *testing.T) {
	t.Parallel()
	a, run := setUp(t)
	run("prepare accept", appending("k", "a"))
	barrier := kv.Op{Verb: kv.Barrier, Entry: kv.Entry{Key: []byte("k"), Version: kv.Version{Time: 500}}}
	run("prepare accept", barrier)
	run("prepare withdraw", barrier)
	late := appending("k", "b")
	late.Tag = attempt.Ticket{Limit: 500}.Append(nil)
	if r := run("prepare withdraw", late)[0]; !errors.Is(r.Err, attempt.ErrExpired) || string(a.held["k"].Value) != "a" {
		t.Errorf("got %+v, and the key holds %q", r, a.held["k"].Value)
	}
	run("prepare accept", appending("k", "c")) // the withdrawal may not have arrived yet
}

func TestTraceOfAnEvictedKeyStartsFromTheFloor(t *testing.T) {
	t.Parallel()
	a, run := setUp(t)
	a.floor = kv.Version{Time: 30, Node: 1}
	run("prepare accept", kv.Op{Verb: kv.Barrier, Entry: kv.Entry{Key: []byte("k")}})
	if want := attempt.NewTrace(attempt.Restamp, a.floor); !bytes.Equal(a.trace, want) {
		t.Errorf("trace %x, want %x", a.trace, want)
	}
}

// The model in package attempt shows that a put could be lost without the prepare round.
func TestPlainWriteNeverSkipsThePrepareRound(t *testing.T) {
	t.Parallel()
	_, run := setUp(t)
	put := appending("k", "p")
	put.Verb = kv.Put
	run("prepare accept", appending("k", "a"))
	run("accept", appending("k", "b"))
	run("prepare accept", appending("k", "c"), put)
}

func TestAKeyThatFailsThePreVoteIsNotPrepared(t *testing.T) {
	t.Parallel()
	a, run := setUp(t)
	a.preVote = []error{kv.ErrClosed, nil, kv.ErrClosed}
	var ops []kv.Op
	for _, key := range []string{"a", "b", "c"} {
		ops = append(ops, kv.Op{Verb: kv.Update, Entry: kv.Entry{Key: []byte(key), Value: []byte(key)}})
	}
	for i, result := range run("prepare accept", ops...) {
		if !errors.Is(result.Err, a.preVote[i]) {
			t.Errorf("%s has the error %v, want %v", ops[i].Key, result.Err, a.preVote[i])
		}
	}
	if len(a.promised) != 1 || string(a.held["b"].Value) != "b" {
		t.Errorf("prepared %v and stored %v, want only b", a.promised, a.held)
	}
}
