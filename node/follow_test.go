package node

import (
	"fmt"
	"testing"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/kv/memorykv"
	"github.com/thunderdb/thunderdb/node/internal/coordinator"
	"github.com/thunderdb/thunderdb/node/peer"
)

// Changes of a key that follow one another mostly need no promises, and build on what others
// have written in between.
func TestChangesFollow(t *testing.T) {
	t.Parallel()
	c := newReplicated(t, 3, 3)
	owner, key := c.node("n1"), c.keyOf("n1", "counter", 0)
	c.mustDo(owner, change(key, "add", "1"))
	ballots := map[uint64]bool{} // by time, which only a prepare round changes
	const more = 32
	for i := range more {
		r := c.mustDo(owner, change(key, "add", "1"))
		if string(r.Entry.Value) != fmt.Sprint(i+2) || !r.Existed {
			t.Fatalf("change %d: %+v", i+2, r)
		}
		ballots[r.Entry.Version.Time] = true
	}
	if len(ballots) < 2 || len(ballots) > more/2 {
		t.Errorf("%d ballots were prepared for %d changes", len(ballots), more)
	}
	for i, op := range []*kv.Op{
		{Verb: kv.Put, Entry: kv.Entry{Key: []byte(key), Value: []byte("100")}},
		change(key, "add", "50"),
	} {
		op.Need = kv.All // also the owner, which else may notice too late to begin again
		other := c.node("n2")
		call := coordinator.NewCallOfOne(other.keeper.State(), op)
		other.coordinator.All(t.Context(), other.keeper.State(), &call.Call)
		if call.Results[0].Err != nil {
			t.Fatal(call.Results[0].Err)
		}
		want := []string{"101", "152"}[i]
		if r := c.mustDo(owner, change(key, "add", "1")); string(r.Entry.Value) != want {
			t.Errorf("after another's %s: %q, want %s", op.Verb, r.Entry.Value, want)
		}
	}
}

// evicting is a store in a server that is asked again where an answer was lost.
type evicting struct{ *memorykv.Store }

func (evicting) Evicts() bool { return true }

// A replica that holds something newer has not taken an entry, unless its store may have been
// asked twice: then what is newer may have replaced it in between.
func TestWhoHasCertainlyNotTakenAnEntry(t *testing.T) {
	t.Parallel()
	store, err := memorykv.New(memorykv.Options{Partitions: testPartitions})
	if err != nil {
		t.Fatal(err)
	}
	for never, s := range map[bool]kv.Store{true: store, false: evicting{store}} {
		c := newReplicated(t, 0, 1)
		n := c.startOver("n1", s)
		c.awaitRing(1)
		held := c.put(n, "k", "v").Entry.Version
		older := kv.Op{Verb: kv.Apply, Entry: kv.Entry{Key: []byte("k"), Version: kv.Version{Time: held.Time - 1}}}
		call := peer.Call{Lane: peer.ReplicaWrites, Ring: n.Ring().Version(), Ops: []kv.Op{older}, Results: make([]kv.Result, 1)}
		n.replica.Serve(t.Context(), &call)
		if r := call.Results[0]; r.Err != nil || r.Entry.Version != held || r.Existed != never {
			t.Errorf("%T: %+v", s, r)
		}
		c.stopAll()
	}
}
