package journal

import (
	"context"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn/cache"
	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/session"
)

// block makes a request wait for a key.
func (e *testExecutor) block(key string) {
	e.t.Helper()
	frame := &format.Frame{Session: 1, Number: 1, Requests: []format.Request{{ID: 1}}}
	first := session.NewExchange(e.t.Context(), frame, true)
	e.Sessions.Accept(first)
	reply, err := first.Wait(e.t.Context())
	must(e.t, err)
	frame.Token = reply.Token
	e.Sessions.Accept(session.NewExchange(e.t.Context(), frame, true))
	e.Sessions.Block(e.Sessions.Queue()[0], &session.Block{Keys: [][]byte{[]byte(key)}, Classes: []string{""}}, nil, 1)
	e.Sessions.Prune()
}

// writeThrough writes all cached keys through.
func (e *testExecutor) writeThrough() {
	var keys []*cache.Key
	for _, k := range e.Cache.Keys {
		keys = append(keys, k)
	}
	e.Writer.WriteThrough(e.t.Context(), keys)
}

// forEachKeyWriter runs a test for both ways in which a serving executor stores its keys.
func forEachKeyWriter(t *testing.T, test func(e *testExecutor, write func())) {
	t.Helper()
	writers := map[string]func(*testExecutor){"write-back": (*testExecutor).checkpoint, "write-through": (*testExecutor).writeThrough}
	for name, write := range writers {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			e := firstExecutor(t)
			test(e, func() { write(e) })
		})
	}
}

func TestClaimsThatRequestsRelyOnAreKept(t *testing.T) {
	t.Parallel()
	forEachKeyWriter(t, func(e *testExecutor, write func()) {
		want := values{"watched": "1", "awaited": "2", "in the background": "3"}
		e.commit(want)
		e.key("watched").Pinned = true
		e.block("awaited")
		e.pinned = "in the background"
		write()
		e.expectStored(want)
		for name := range want {
			e.expectClaimed(name, true)
		}
	})
}

func TestUnusedClaimIsReleasedEvenIfItsKeyIsUnchanged(t *testing.T) {
	t.Parallel()
	forEachKeyWriter(t, func(e *testExecutor, write func()) {
		e.key("a")
		write()
		e.expectClaimed("a", false)
		e.expectCached("a", false)
	})
}

func TestUnclaimedKeyOfABackgroundRunStaysCached(t *testing.T) {
	t.Parallel()
	forEachKeyWriter(t, func(e *testExecutor, write func()) {
		k, _ := cache.ReadKey([]byte("a"), e.read("a"))
		e.Cache.AddKey(k)
		e.pinned = "a"
		write()
		e.expectCached("a", true)
	})
}

func TestBlindWriteOverAClaimSurvivesAndWakesItsWaiters(t *testing.T) {
	t.Parallel()
	forEachKeyWriter(t, func(e *testExecutor, write func()) {
		e.commit(values{"a": "committed"})
		e.block("a")
		e.stores.set("a", &kv.Entry{Value: []byte("blind")})
		write()
		e.expectStored(values{"a": "blind"})
		e.expectCached("a", false)
		if !e.Sessions.Busy() {
			e.t.Error("the key's waiter sleeps, want it woken")
		}
	})
}

func TestClaimIsNotUsedAgainAfterAFailedRelease(t *testing.T) {
	t.Parallel()
	forEachKeyWriter(t, func(e *testExecutor, write func()) {
		e.commit(values{"a": "1"})
		e.stores.fail("a")
		write()
		if !e.key("a").Leaving() {
			e.t.Error("the claim is held although its release may still arrive, want it leaving")
		}
		e.stores.fail()
		e.checkpoint()
		e.expectStored(values{"a": "1"})
	})
}

func TestHandoffThatBeginsDuringAWriteBackIsCompleted(t *testing.T) {
	t.Parallel()
	e := firstExecutor(t)
	e.commitBusy(values{"a": "old"})
	e.startCheckpoint()
	e.commit(values{"a": "new"})
	e.key("a").HandOff(otherJournal)
	e.finishWriteBack()
	e.writeThrough()
	e.checkpoint()
	e.expectStored(values{"a": "new"})
	if got := claim.Marked(e.stores.claimOf("a").Number); got != otherJournal {
		t.Errorf("the key waits for journal %d, want %d", got, otherJournal)
	}
}

func TestLateWriteBackDoesNotUndoAWriteThrough(t *testing.T) {
	t.Parallel()
	e := firstExecutor(t)
	e.commitBusy(values{"a": "1"})
	e.startCheckpoint()
	e.commit(values{"a": "2"})
	e.writeThrough()
	e.commit(values{"a": "3"}) // It has a new claim.
	e.finishWriteBack()
	e.expectStored(values{"a": "2"})
	e.checkpoint()
	e.expectStored(values{"a": "3"})
}

func TestClaimAgesFromTheStartOfItsWriteBack(t *testing.T) {
	t.Parallel()
	e := firstExecutor(t)
	e.commitBusy(values{"a": "1"})
	e.startCheckpoint()
	e.runWriteBack()
	e.now += time.Minute.Milliseconds()
	e.finishWriteBack()
	if !e.key("a").Aging(e.now) {
		t.Error("a claim that was stored a minute ago counts as fresh, want it aging")
	}
}

func TestTakeoverAndResignationReleaseEvenBusyKeys(t *testing.T) {
	t.Parallel()
	for _, release := range []func(*Writer, context.Context) error{(*Writer).ReleaseKeys, (*Writer).ReleaseAll} {
		e := firstExecutor(t)
		e.commitBusy(values{"a": "1"})
		must(t, release(e.Writer, t.Context()))
		e.expectClaimed("a", false)
	}
}

func TestManyPinnedKeysDelayReleasesButNotCommits(t *testing.T) {
	t.Parallel()
	const pins = 3 * pinsPerPeriod
	e := firstExecutor(t)
	period := func(pins int) {
		e.Writer.StartPeriodic(t.Context(), pins)
		e.finishWriteBack()
	}
	e.commit(values{"written": "1"})
	period(pins)
	e.expectStored(values{"written": "1"})

	e.key("unused")
	for range 3 {
		period(pins)
		e.expectClaimed("unused", true)
	}
	period(pins)
	e.expectClaimed("unused", false)

	e.key("unused")
	period(pinsPerPeriod - 1)
	e.expectClaimed("unused", false)
}
