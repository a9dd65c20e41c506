package coordinator

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/distance"
	"github.com/thunderdb/thunderdb/node/peer"
)

// heldGroups is a queue whose rounds last until the test ends them. It runs on a fake clock. Each key is one
// letter, and a round is named by its keys.
type heldGroups struct {
	groupQueue
	t *testing.T

	roundsMu sync.Mutex // It guards running.
	running  map[string]heldRound
}

type heldRound struct {
	end       chan struct{}
	deadline  time.Time
	forwarded []forwardedOps
}

func withGroups(t *testing.T, test func(*heldGroups)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		h := &heldGroups{t: t, running: map[string]heldRound{}}
		h.background = new(sync.WaitGroup)
		h.run = h.hold
		test(h)
		for len(h.rounds()) > 0 {
			h.finish(h.rounds()[0])
		}
		h.background.Wait()
	})
}

func (h *heldGroups) hold(ctx context.Context, call *peer.Call, forwarded []forwardedOps) {
	round := heldRound{end: make(chan struct{}), forwarded: forwarded}
	round.deadline, _ = ctx.Deadline()
	name := keysOf(call.Ops)
	h.roundsMu.Lock()
	if _, taken := h.running[name]; taken {
		h.t.Errorf("two rounds have the keys %q", name)
	}
	h.running[name] = round
	h.roundsMu.Unlock()
	<-round.end
	for i, op := range call.Ops {
		call.Results[i] = kv.Result{Entry: op.Entry}
	}
}

func keysOf(ops []kv.Op) string {
	var keys []byte
	for _, op := range ops {
		keys = append(keys, op.Key...)
	}
	return string(keys)
}

// send begins a call that writes some keys. It must get its own results, unless it is cancelled.
func (h *heldGroups) send(keys string, call peer.Call, timeout time.Duration) (cancel func()) {
	ctx, cancel := context.WithTimeout(h.t.Context(), timeout)
	for _, key := range []byte(keys) {
		call.Ops = append(call.Ops, kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: []byte{key}}})
	}
	call.Results = make([]kv.Result, len(keys))
	h.background.Go(func() {
		h.do(ctx, &call)
		for i, r := range call.Results {
			if string(r.Entry.Key) != keys[i:i+1] && !errors.Is(r.Err, context.Canceled) {
				h.t.Errorf("write %d of %q has got %+v", i, keys, r)
			}
			clear(call.Ops[i].Key) // A group must have made a copy.
		}
	})
	synctest.Wait()
	return cancel
}

func (h *heldGroups) put(keys string) (cancel func()) { return h.send(keys, peer.Call{}, time.Minute) }

// rounds returns the names of the running rounds, sorted.
func (h *heldGroups) rounds() []string {
	synctest.Wait()
	h.roundsMu.Lock()
	defer h.roundsMu.Unlock()
	return slices.Sorted(maps.Keys(h.running))
}

// want checks which rounds are running.
func (h *heldGroups) want(rounds ...string) {
	h.t.Helper()
	if got := h.rounds(); !slices.Equal(got, rounds) {
		h.t.Fatalf("the rounds are %q, want %q", got, rounds)
	}
}

// finish ends a round and returns it.
func (h *heldGroups) finish(name string) heldRound {
	synctest.Wait()
	h.roundsMu.Lock()
	round := h.running[name]
	delete(h.running, name)
	h.roundsMu.Unlock()
	close(round.end)
	synctest.Wait()
	return round
}

func TestWritesGatherBehindOneInProgress(t *testing.T) {
	t.Parallel()
	withGroups(t, func(h *heldGroups) {
		const earliest = time.Minute - time.Second
		h.put("a")
		h.put("b")
		h.send("cd", peer.Call{From: "n2"}, earliest)
		h.put("b")
		h.send("e", peer.Call{}, time.Minute/2)
		h.send("r", peer.Call{Ring: 2}, time.Minute)
		h.want("a")
		h.finish("a")
		h.want("bcdb", "e", "r")
		round := h.finish("bcdb")
		if round.deadline != time.Now().Add(earliest) {
			h.t.Errorf("the group may give versions until %v", round.deadline)
		}
		if parts := round.forwarded; len(parts) != 1 || parts[0].from != "n2" || len(parts[0].ops) != 2 {
			h.t.Errorf("the group's forwarded parts are %+v, want the two writes of n2", parts)
		}
		h.finish("r")
		h.put("f")
		h.want("e", "f")
	})
}

func TestCancelledCallLeavesItsQueueOrGroup(t *testing.T) {
	t.Parallel()
	withGroups(t, func(h *heldGroups) {
		h.put("a")
		leaveQueue := h.put("b")
		leaveGroup := h.put("c")
		h.put("d")
		leaveQueue()
		h.finish("a")
		leaveGroup()
		h.want("cd")
	})
}

func TestStuckKeyDelaysOnlyTheCallsThatNeedIt(t *testing.T) {
	t.Parallel()
	withGroups(t, func(h *heldGroups) {
		h.put("a")
		h.put("b")
		h.put("ax")
		h.put("x") // It must not overtake the call before it, which could then wait for ever.
		<-time.After(groupPatience)
		h.want("a", "b")
		h.finish("b")
		h.put("c")
		h.want("a", "c")
		h.finish("c")
		h.finish("a")
		h.want("axx")
	})
}

// Otherwise a slow disk or link would limit a key to one write per round.
func TestWritesOfOneKeyGatherHoweverSlowARoundIs(t *testing.T) {
	t.Parallel()
	withGroups(t, func(h *heldGroups) {
		h.put("k")
		for range 10 {
			<-time.After(4 * groupPatience)
			h.put("k")
		}
		h.want("k")
		h.finish("k")
		h.want(strings.Repeat("k", 10))
	})
}

func TestCallRunsByItselfWhenItsDeadlineIsNear(t *testing.T) {
	t.Parallel()
	withGroups(t, func(h *heldGroups) {
		h.put("a")
		h.send("b", peer.Call{}, minTimeToGroup/2)
		h.send("ac", peer.Call{}, 2*minTimeToGroup)
		h.want("a", "b")
		<-time.After(minTimeToGroup + groupPatience)
		h.want("a", "ac", "b")
	})
}

func TestGroupsAreBounded(t *testing.T) {
	t.Parallel()
	withGroups(t, func(h *heldGroups) {
		for range maxGroupOps + 3 {
			h.put("k")
		}
		h.finish("k")
		full := strings.Repeat("k", maxGroupOps)
		h.want(full)
		h.finish(full)
		h.want("kk")
	})
}

func TestEagerQueueDelaysOnlyTheWritesOfABusyKey(t *testing.T) {
	t.Parallel()
	withGroups(t, func(h *heldGroups) {
		h.eager = true
		for _, key := range []string{"a", "a", "b", "a"} {
			h.put(key)
		}
		h.want("a", "b")
		h.finish("a")
		h.want("aa", "b")
	})
}

func TestGroupsOverlapOnlyWhileTheyMostlyWait(t *testing.T) {
	t.Parallel()
	withGroups(t, func(h *heldGroups) {
		h.distances = new(distance.Table)
		for range 10 {
			h.distances.SampleFsync(5 * time.Millisecond)
		}
		h.put("a")
		h.put("a")
		h.put("a")
		h.put("b")
		h.want("a", "b")
		time.Sleep(time.Second) // The fsyncs do not explain this.
		h.finish("a")
		h.put("c")
		h.put("d")
		h.want("aa", "b")
		h.finish("aa")
		h.want("b", "cd")
	})
}

func TestFullGroupStartsBesideTheOthersOnManyCPUs(t *testing.T) {
	t.Parallel()
	withGroups(t, func(h *heldGroups) {
		h.distances = &distance.Table{Parallelism: distance.Parallelism{Batches: 2, FullOps: 3}}
		h.put("a")
		h.put("b")
		h.put("a") // It cannot start, so it fills no group.
		h.put("c")
		h.want("a")
		h.put("d")
		h.want("a", "bcd")
		h.put("efg")
		h.want("a", "bcd")
		h.finish("a")
		h.want("aefg", "bcd")
	})
}
