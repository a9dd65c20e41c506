package coordinator_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
)

func appendTo(key []byte, suffix string) kv.Op {
	return kv.Op{Verb: kv.Update, Entry: kv.Entry{Key: key}, Change: &kv.Change{Func: "append", Args: [][]byte{[]byte(suffix)}}}
}

func TestUpdateOfALargeValueWaitsForMemory(t *testing.T) {
	t.Parallel()
	const memory = 4 << 20
	key := []byte("large")
	large := strings.Repeat("v", 512<<10)
	for _, replicas := range []int{1, 3} {
		t.Run(fmt.Sprint(replicas, " replicas"), func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, replicas)
			c.memory = memory
			n := c.grow(replicas).node("n1")
			first := put(key, large)
			first.Need = replicas
			n.mustDo(first)
			for _, other := range c.running() {
				other.LargeValues.Record(key, 0) // A restart has the same effect.
				if err := other.LargeValues.Enter(t.Context(), memory); err != nil {
					t.Fatal(err)
				}
			}

			n.mustDo(appendTo([]byte("small"), "x"))
			ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
			defer cancel()
			err := n.Do(ctx, new(appendTo(key, "refused")), nil).Err
			if !errors.Is(err, peer.ErrUnavailable) && !errors.Is(err, context.DeadlineExceeded) {
				t.Fatalf("got %v without memory, want a timeout", err)
			}

			for _, other := range c.running() {
				other.LargeValues.Leave(memory)
			}
			n.mustDo(appendTo(key, "!"))
			got := string(n.mustDo(get(key)).Entry.Value)
			if !strings.HasPrefix(got, large) || strings.Count(got, "!") != 1 {
				t.Errorf("got %d bytes, want the value with one append", len(got))
			}
		})
	}
}
