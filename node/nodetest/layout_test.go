package nodetest

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/ring"
)

func TestNodeJoinsFullMembersUngroupedUntilThereIsSpace(t *testing.T) {
	t.Parallel()
	Bubble(t, func(t *testing.T) {
		c := New(t, Options{Nodes: []string{"n1", "n2", "n3", "n4", "n5", "n6", "n7"}, Partitions: 512, MaxMemory: 8 << 20})
		value := strings.Repeat("v", 8<<10)
		keys := 0
		for c.Put("n1", fmt.Sprint(keys), value, "all") == nil {
			keys++
		}
		n := c.Join("new")
		if got := n.Ring().Record().Ungrouped; !slices.Equal(got, []string{"new"}) {
			t.Fatalf("after %d keys, %q are ungrouped", keys, got)
		}
		if err := n.SetLayout(t.Context(), ring.Scattered, node.ChangeOptions{}); !errors.Is(err, kv.ErrFull) {
			t.Fatalf("a change of layout in a full cluster: %v, want ErrFull", err)
		}

		for key := keys / 4; key < keys; key++ {
			must(t, c.Delete("n1", fmt.Sprint(key), "all"))
		}
		c.Await("the change of layout", func() error { return n.SetLayout(t.Context(), ring.Grouped, node.ChangeOptions{}) })
		c.AwaitSettled()
		if got := n.Ring().Record().Ungrouped; len(got) > 0 {
			t.Errorf("%q are still ungrouped", got)
		}
		for key := range keys / 4 {
			if got, err := c.Get("new", fmt.Sprint(key), "all"); got != value {
				t.Fatalf("key %d has %d bytes: %v", key, len(got), err)
			}
		}
	})
}
