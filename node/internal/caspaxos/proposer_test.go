package caspaxos

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/store/opkind"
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

	stale    *kv.Entry // the proposer's own copy, if that differs from held
	unstable bool      // only a minority has the entries in held
	readErr  error
	need     int // of the entry accepted last

	mayOffer bool
	offers   []opkind.Offer // accepted or refused so far
}

func (a *acceptor) Read(_ context.Context, ops []kv.Op) (results []kv.Result) {
	a.rounds = append(a.rounds, "read")
	for _, op := range ops {
		results = append(results, kv.Result{Entry: a.answer(&op), Err: a.readErr})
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
		if opkind.IsOffer(&op) {
			a.offers = append(a.offers, opkind.OfferOf(&op))
		}
		results[i].Err = a.refuse
		if a.refuse == nil {
			a.held[string(op.Key)], a.trace = op.Entry, op.Tag
			a.need = op.Need
		}
	}
	a.refuse = nil
	return results
}

func (a *acceptor) Result(_ context.Context, i int) kv.Result {
	return kv.Result{Entry: a.answer(&a.promised[i])}
}
func (a *acceptor) Floor(int) kv.Version             { return a.floor }
func (a *acceptor) Stable(context.Context, int) bool { return !a.unstable }
func (a *acceptor) Withdraw(context.Context, []int)  { a.rounds = append(a.rounds, "withdraw") }

func (a *acceptor) local(key []byte) kv.Entry {
	if a.stale != nil {
		return *a.stale
	}
	return a.held[string(key)]
}

// answer returns the entry for a read or a promise, with its value only if op asks for that.
func (a *acceptor) answer(op *kv.Op) kv.Entry {
	e := a.held[string(op.Key)]
	if !opkind.WantsValue(op) {
		e.Value = nil
	}
	return e
}

// setUp returns an acceptor, and a function that runs operations and checks which rounds they took.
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
			if op.Deleted {
				return kv.Entry{Deleted: true, Version: v}, kv.Result{}, bytes.Equal(old.Value, op.Value)
			}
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

// deleting returns an operation that deletes a key if it holds value.
func deleting(key, value string) kv.Op {
	op := appending(key, value)
	op.Deleted = true
	return op
}

func entryAt(at uint64, value string) kv.Entry {
	return kv.Entry{Value: []byte(value), Version: kv.Version{Time: at, Node: 2 << 32}}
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

func TestAStaleCopyDoesNotDecideThatNothingChanges(t *testing.T) {
	t.Parallel()
	a, run := setUp(t)
	run("prepare accept", appending("k", "mine"))
	a.stale = new(a.held["k"])
	a.held["k"] = entryAt(200, "theirs")
	run("read prepare accept", deleting("k", "theirs"))
	if !a.held["k"].Deleted {
		t.Errorf("the key holds %q, want it deleted", a.held["k"].Value)
	}
}

func TestAFailedReadDoesNotDecideThatNothingChanges(t *testing.T) {
	t.Parallel()
	a, run := setUp(t)
	a.readErr = kv.ErrClosed
	if r := run("read", deleting("k", "v"))[0]; !errors.Is(r.Err, kv.ErrClosed) {
		t.Errorf("got %v, want %v", r.Err, kv.ErrClosed)
	}
}

// Otherwise a later read could miss the entry that the operation has seen.
func TestAnEntryOfAMinorityIsStoredAgainUnchanged(t *testing.T) {
	t.Parallel()
	tombstone := entryAt(50, "")
	tombstone.Deleted = true
	for name, c := range map[string]struct {
		found   kv.Entry
		deleted bool
	}{
		"value":     {entryAt(50, "new"), false},
		"tombstone": {tombstone, true},
		"nothing":   {kv.Entry{}, true},
	} {
		a, run := setUp(t)
		a.stale = new(entryAt(40, "old"))
		a.held["k"] = c.found
		a.unstable = true
		run("prepare accept", deleting("k", "old"))
		if got := a.held["k"]; got.Deleted != c.deleted || !bytes.Equal(got.Value, c.found.Value) {
			t.Errorf("%s: stored %q with Deleted=%t, want %q and %t", name, got.Value, got.Deleted, c.found.Value, c.deleted)
		}
	}
}

func TestAnUpdateStartsFromTheNewestLargeValue(t *testing.T) {
	t.Parallel()
	own := entryAt(40, strings.Repeat("o", timelimit.LargeTransfer))
	for rounds, newest := range map[string]kv.Entry{
		"prepare accept":                  own,
		"prepare withdraw prepare accept": entryAt(50, strings.Repeat("n", timelimit.LargeTransfer)),
	} {
		a, run := setUp(t)
		a.stale = &own
		a.held["k"] = newest
		run(rounds, appending("k", "+"))
		if got := a.held["k"].Value; string(got) != string(newest.Value)+"+" {
			t.Errorf("%s: stored %d bytes that start with %.1q, want an append to %.1q", rounds, len(got), got, newest.Value)
		}
	}
}

func TestAChangeNeedsAsManyReplicasAsItsOperations(t *testing.T) {
	t.Parallel()
	a, run := setUp(t)
	op := appending("k", "a")
	op.Need = 3
	run("prepare accept", op)
	if a.need != op.Need {
		t.Errorf("the accept round needs %d replicas, want %d", a.need, op.Need)
	}
}
