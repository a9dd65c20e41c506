package service

import (
	"bytes"
	"context"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/internal/store/keyhash"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

// roundsNode has no executor. It records the keys of each call, and answers each operation with its key.
type roundsNode struct {
	*fakeNode
	rounds [][]string
}

func (n *roundsNode) Do(ctx context.Context, op *kv.Op, _ []byte) node.Reply {
	return n.DoAll(ctx, []kv.Op{*op})[0]
}

func (n *roundsNode) DoAll(_ context.Context, ops []kv.Op) []node.Reply {
	replies := make([]node.Reply, len(ops))
	var keys []string
	for i := range ops {
		keys = append(keys, string(ops[i].Key))
		replies[i].Entry.Key = ops[i].Key
	}
	n.rounds = append(n.rounds, keys)
	return replies
}

func TestKeysOfOneSlotAreWrittenInOrderAndNeverTogether(t *testing.T) {
	t.Parallel()
	dice := rand.New(rand.NewPCG(1, 2))
	choices := strings.Fields("{a}1 {a}2 {a}3 {b}1 {b}2 c d")
	for range 300 {
		keys := make([]string, 2+dice.IntN(20))
		waiting := map[int][]string{}
		for i := range keys {
			keys[i] = choices[dice.IntN(len(choices))]
			slot := keyhash.Slot(keys[i])
			waiting[slot] = append(waiting[slot], keys[i])
		}
		n := &roundsNode{fakeNode: newFakeNode(t)}
		s := open(t, n)
		s.Order = WithinSlot
		results := s.StartOrdered(putsOf(0, strings.Join(keys, " ")))
		for _, key := range keys {
			ops, replies := results.Next()
			if string(ops[0].Key) != key || !bytes.Equal(replies[0].Entry.Key, ops[0].Key) {
				t.Fatalf("%q: for %s, got the operation on %s and the reply for %s", keys, key, ops[0].Key, replies[0].Entry.Key)
			}
		}
		for _, round := range n.rounds {
			inFlight := map[int]string{}
			for _, key := range round {
				slot := keyhash.Slot(key)
				other, shared := inFlight[slot]
				if shared && other != key || waiting[slot][0] != key {
					t.Fatalf("%q ran in the rounds %q", keys, n.rounds)
				}
				inFlight[slot] = key
				waiting[slot] = waiting[slot][1:]
			}
		}
	}
}

func TestKeysOfDifferentSlotsShareOneRound(t *testing.T) {
	t.Parallel()
	n := &roundsNode{fakeNode: newFakeNode(t)}
	s := open(t, n)
	s.Order = WithinSlot
	ops := putsOf(0, "a b c d e f a b")
	results := s.StartOrdered(ops)
	for range ops {
		results.Next()
	}
	if len(n.rounds) != 1 {
		t.Errorf("they ran in the rounds %q", n.rounds)
	}
}
