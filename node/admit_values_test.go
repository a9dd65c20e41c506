package node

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

func TestUpdateOfALargeValueWaitsForMemory(t *testing.T) {
	t.Parallel()
	const memory = 4 << 20
	large := strings.Repeat("v", 512<<10)
	for _, replicas := range []int{1, 3} {
		t.Run(fmt.Sprint(replicas, " replicas"), func(t *testing.T) {
			t.Parallel()
			c := &cluster{t: t, replicas: replicas, spots: map[string]*spot{}, wake: map[chan struct{}]bool{}, functions: functions, memory: memory}
			t.Cleanup(c.stopAll)
			for i := range replicas {
				c.start(fmt.Sprint("n", i+1))
			}
			c.awaitRing(replicas)
			n := c.node("n1")
			c.mustDo(n, &kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: []byte("large"), Value: []byte(large)}, Need: replicas})
			for _, other := range c.nodes() {
				other.largeValues.Record([]byte("large"), 0) // as after a restart
				if err := other.largeValues.Enter(t.Context(), memory); err != nil {
					t.Fatal(err)
				}
			}

			c.mustDo(n, change("small", "append", "x"))
			ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
			defer cancel()
			err := n.Do(ctx, change("large", "append", "refused"), nil).Err
			if !errors.Is(err, peer.ErrUnavailable) && !errors.Is(err, context.DeadlineExceeded) {
				t.Fatalf("got %v without memory, want a timeout", err)
			}

			for _, other := range c.nodes() {
				other.largeValues.Leave(memory)
			}
			c.mustDo(n, change("large", "append", "!"))
			if got, err := c.get(n, "large"); err != nil || !strings.HasPrefix(got, large) || strings.Count(got, "!") != 1 {
				t.Errorf("got %d bytes and %v, want the value with one append", len(got), err)
			}
		})
	}
}
