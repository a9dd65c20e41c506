package node

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/kv/memorykv"
	"github.com/thunderdb/thunderdb/node/internal/maintenance"
)

// A restart loses a node's hints, so its partitions count as unchecked until they have been compared.
func TestRestartWithHints(t *testing.T) {
	t.Parallel()
	c := newReplicated(t, 3, 3)
	restart := func(name string) *Node {
		store := c.node(name).store
		c.kill(name)
		return c.startOver(name, store)
	}
	missed := c.node("n1")
	key := c.keyOf("n2", "k", 0)
	c.kill("n1")
	c.put(c.node("n2"), key, "v") // n2 coordinates the write, and keeps the hint for n1.

	if restart("n3").upkeep.Unchecked() {
		t.Error("n3 had no hints, but its partitions are unchecked")
	}
	c.awaitRing(3)
	if !restart("n2").upkeep.Unchecked() {
		t.Error("n2 has lost a hint, but its partitions count as checked")
	}

	c.startOver("n1", missed.store)
	c.awaitRing(3)
	c.await(func() bool { return !c.node("n2").upkeep.Unchecked() })
	if e, err := missed.store.Get(t.Context(), []byte(key), nil); err != nil || string(e.Value) != "v" {
		t.Errorf("n1 holds %+v, %v", e, err)
	}
}

// An earlier version kept hints in files, and removed a file when all of it was done. They
// are lost, which is known, and their directory goes.
func TestHintsOfAnEarlierVersion(t *testing.T) {
	t.Parallel()
	c := newReplicated(t, 2, 2)
	n := c.node("n1")
	c.kill("n1")
	parts := n.upkeep.Parts
	parts.Meta = nil // nothing is saved of them
	for _, had := range []bool{false, true} {
		dir := filepath.Join(t.TempDir(), "hints")
		if err := os.Mkdir(dir, 0o700); err != nil {
			t.Fatal(err)
		}
		if had {
			if err := os.WriteFile(filepath.Join(dir, "00000000000000ab.hints"), []byte("THDBHINT"), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		m, err := maintenance.New(t.Context(), maintenance.Config{OldHints: dir}, parts)
		if err != nil {
			t.Fatal(err)
		}
		if m.Unchecked() != had {
			t.Errorf("there were hints: %t, and some are lost: %t", had, !had)
		}
		if _, err := os.Stat(dir); !os.IsNotExist(err) {
			t.Errorf("the directory is still there: %v", err)
		}
	}
}

// late is a store that does not apply the value "late" until taken is closed.
type late struct {
	*memorykv.Store
	taken chan struct{}
}

func (l *late) Apply(ctx context.Context, entries []kv.Entry, done []kv.Applied) error {
	if slices.ContainsFunc(entries, func(e kv.Entry) bool { return string(e.Value) == "late" }) {
		<-l.taken
	}
	return l.Store.Apply(ctx, entries, done)
}

// A node that shuts down waits for its writes to slower replicas, so that it leaves no hint.
func TestEndLeavesNoHint(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newSimulated(t, 3)
		store := &late{newLasting(t).Store, make(chan struct{})}
		c.start("n1")
		c.start("n2")
		c.startOver("n3", store)
		c.awaitRing(3)
		n := c.node("n1")
		key := c.keyOf("n1", "k", 0)
		c.put(n, key, "late")

		stopped := make(chan struct{})
		go func() {
			defer close(stopped)
			c.kill("n1")
		}()
		select {
		case <-stopped:
			t.Error("n1 has stopped before n3 has stored the write")
		case <-time.After(100 * time.Millisecond): // The fake clock advances only while the shutdown is waiting.
		}
		close(store.taken)
		<-stopped

		if hints := n.upkeep.Hints(); hints > 0 {
			t.Errorf("n1 has left %d hints", hints)
		}
		if _, err := store.Get(t.Context(), []byte(key), nil); err != nil {
			t.Errorf("n3 lacks the write: %v", err)
		}
	})
}
