package node

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
)

// What is read for others at once takes no more than they have room for, however it is
// read; and who asks for the rest gets it.
func TestReadsKeepToTheirRoom(t *testing.T) {
	t.Parallel()
	const keys, size, room = 40, 10_000, 65_000
	for name, members := range map[string]int{"alone": 1, "with replicas": 3} {
		for _, lane := range []peer.Lane{peer.Reads, peer.ReplicaReads, peer.ReplicaWrites} {
			t.Run(fmt.Sprintf("%s, lane %d", name, lane), func(t *testing.T) {
				t.Parallel()
				c := newReplicated(t, members, members)
				n := c.spots["n1"].Node
				call := peer.Call{Lane: lane, Ring: n.Ring().Version(), Read: n.Ring().Version(), Room: room}
				for i := range keys {
					op := kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: fmt.Append(nil, "key", i), Value: bytes.Repeat([]byte{byte(i)}, size)}, Need: kv.All}
					if r := n.Do(t.Context(), &op, nil); r.Err != nil {
						t.Fatal(r.Err)
					}
					asked := kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: op.Key}}
					if lane == peer.ReplicaWrites {
						asked.Verb, asked.Version = kv.Promise, kv.Version{Time: kv.Reading(n.hlc.Now() + 1)}
					}
					call.Ops = append(call.Ops, asked)
				}
				calls := 0
				for ; len(call.Ops) > 0; calls++ {
					call.Results = make([]kv.Result, len(call.Ops))
					n.Serve(t.Context(), &call)
					done, got := 0, 0
					for ; done < len(call.Results) && !errors.Is(call.Results[done].Err, peer.ErrLater); done++ {
						got += len(call.Results[done].Entry.Value)
						if err := call.Results[done].Err; err != nil {
							t.Fatal(err)
						}
					}
					if done == 0 || got > room+size {
						t.Fatalf("%d results with %d bytes of values", done, got)
					}
					call.Ops = call.Ops[done:]
				}
				if calls > keys*size/room+1 {
					t.Errorf("it took %d calls", calls)
				}
			})
		}
	}
}

// Large values are listed a page of bytes at a time, by nodes that have little memory for
// that; and while there is none, a listing waits.
func TestListLargeValuesWithLittleMemory(t *testing.T) {
	t.Parallel()
	const keys, size = 12, 1 << 20
	c := newReplicated(t, 0, 3)
	c.memory = 4 << 20
	for i := range 3 {
		c.start(fmt.Sprintf("n%d", i+1))
	}
	c.awaitRing(3)
	n := c.node("n1")
	for i := range keys {
		c.put(n, fmt.Sprint("key", i), string(bytes.Repeat([]byte{byte(i)}, size)))
	}
	listed := 0
	for req := (ListRequest{Limit: keys, Values: true}); ; {
		page, err := n.List(t.Context(), req)
		if err != nil {
			t.Fatal(err)
		}
		if got := len(page.Entries) * size; got > peer.MaxPage+size {
			t.Errorf("a page with %d bytes of values", got)
		}
		listed += len(page.Entries)
		if page.Complete {
			break
		}
		req.Cursor = page.Cursor
	}
	if listed != keys {
		t.Errorf("%d keys are listed, want %d", listed, keys)
	}
	if !n.memory.Coordinator.TryAcquire(c.memory) {
		t.Fatal("a listing has not given back what it took")
	}
	defer n.memory.Coordinator.Release(c.memory)
	ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
	defer cancel()
	if _, err := n.List(ctx, ListRequest{Limit: keys}); !errors.Is(err, peer.ErrOverloaded) {
		t.Errorf("without memory: %v", err)
	}
}
