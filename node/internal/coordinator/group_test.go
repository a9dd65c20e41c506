package coordinator

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
)

// heldGroups are groups whose rounds last until the test ends them. They run on a fake clock.
type heldGroups struct {
	writeGroups
	t        *testing.T
	next     chan struct{} // A send ends a round.
	begun    chan string   // It receives the keys of each round.
	deadline sync.Map      // It has each round's deadline, by its keys.
}

func withGroups(t *testing.T, test func(*heldGroups)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		h := &heldGroups{t: t, next: make(chan struct{}), begun: make(chan string, 10)}
		h.background = new(sync.WaitGroup)
		h.patience = plainPatience
		h.run = func(ctx context.Context, call *peer.Call) {
			var keys []byte
			for i, op := range call.Ops {
				keys = append(keys, op.Key...)
				call.Results[i] = kv.Result{Entry: op.Entry, Err: ctx.Err()}
			}
			at, _ := ctx.Deadline()
			h.deadline.Store(string(keys), at)
			h.begun <- string(keys)
			<-h.next
		}
		test(h)
		close(h.next)
		h.background.Wait()
	})
}

// put begins a write under a ring version. The write must get its own result, unless it is cancelled.
func (h *heldGroups) put(key string, ring uint64, timeout time.Duration) (cancel func()) {
	ctx, cancel := context.WithTimeout(h.t.Context(), timeout)
	h.background.Go(func() {
		call := peer.Call{Ring: ring, Ops: []kv.Op{{Verb: kv.Put, Entry: kv.Entry{Key: []byte(key)}}}, Results: make([]kv.Result, 1)}
		h.do(ctx, &call)
		if r := call.Results[0]; !errors.Is(r.Err, ctx.Err()) || r.Err == nil && string(r.Entry.Key) != key {
			h.t.Errorf("the write of %s has got %+v", key, r)
		}
		clear(call.Ops[0].Key) // The group must have made a copy.
	})
	synctest.Wait()
	return cancel
}

// want checks which rounds have begun since it was last called.
func (h *heldGroups) want(rounds ...string) {
	h.t.Helper()
	synctest.Wait()
	var got []string
	for len(h.begun) > 0 {
		got = append(got, <-h.begun)
	}
	if !slices.Equal(got, rounds) {
		h.t.Errorf("the rounds are %q, want %q", got, rounds)
	}
}

func TestWritesGatherBehindOneInProgress(t *testing.T) {
	t.Parallel()
	withGroups(t, func(h *heldGroups) {
		const earliest = time.Minute - time.Millisecond
		h.put("a", 1, time.Minute)
		leave := h.put("b", 1, time.Minute)
		h.put("c", 1, earliest)
		h.put("d", 1, time.Minute)
		h.put("earlier", 1, time.Minute/2)
		h.put("newer ring", 2, time.Minute)
		leave()
		h.want("a", "earlier", "newer ring")
		for range 4 {
			h.next <- struct{}{}
		}
		h.want("bcd")
		if at, _ := h.deadline.Load("bcd"); at != time.Now().Add(earliest) {
			h.t.Errorf("the group may stamp until %v", at)
		}
		h.put("e", 1, time.Minute)
		h.want("e")
	})
}

func TestStuckWriteDelaysNoGroup(t *testing.T) {
	t.Parallel()
	withGroups(t, func(h *heldGroups) {
		h.put("a", 1, time.Minute)
		h.put("in a hurry", 1, minTimeToGroup/2)
		h.put("b", 1, time.Minute)
		h.want("a", "in a hurry")
		<-time.After(plainPatience)
		h.want("b")
		h.put("c", 1, time.Minute)
		h.want("c")
		for range 4 {
			h.next <- struct{}{}
		}
		h.want()
		h.put("d", 1, time.Minute)
		h.put("gathers again", 1, time.Minute)
		h.want("d")
	})
}

func TestGroupsAreBounded(t *testing.T) {
	t.Parallel()
	withGroups(t, func(h *heldGroups) {
		for range 2 * maxLockedKeys {
			h.put("k", 1, time.Minute)
		}
		h.next <- struct{}{}
		h.want("k", strings.Repeat("k", maxLockedKeys-maxGroupableOps+1))
	})
}
