package node

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"time"

	"github.com/thunderdb/thunderdb/node/internal/maintenance"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/kv/memorykv"
)

// Who is restarted with hints has to compare its partitions before all is well. Who had
// none has not.
func TestRestartWithHints(t *testing.T) {
	t.Parallel()
	c := newReplicated(t, 3, 3)
	restart := func(name string) *Node {
		store := c.node(name).store
		c.kill(name)
		return c.startOver(name, store)
	}
	if restart("n3").upkeep.Unchecked() {
		t.Error("it had no hints, and has to compare its partitions")
	}
	c.awaitRing(3)
	missed := c.node("n1")
	c.kill("n1")
	c.put(c.node("n3"), "k", "v")
	c.put(c.node("n2"), "k", "w") // one of them has coordinated it, and has a hint
	for _, name := range []string{"n3", "n2"} {
		c.await(func() bool { return c.node(name).Ready() == nil })
		had := c.node(name).upkeep.Hints() > 0
		if n := restart(name); n.upkeep.Unchecked() != had {
			t.Errorf("%s had hints: %t; has to compare its partitions: %t", name, had, n.upkeep.Unchecked())
		}
	}
	c.startOver("n1", missed.store)
	c.awaitRing(3)
	for _, n := range c.nodes() {
		c.await(func() bool { return !n.upkeep.Unchecked() })
	}
	if e, err := missed.store.Get(t.Context(), []byte("k"), nil); err != nil || string(e.Value) != "w" {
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

// late is a store that applies nothing before it is told to.
type late struct {
	*memorykv.Store
	taken chan struct{}
}

func (l *late) Apply(ctx context.Context, entries []kv.Entry, done []kv.Applied) error {
	<-l.taken
	return l.Store.Apply(ctx, entries, done)
}

// Who ends lets the slower replicas take what is on its way to them, so that it leaves no
// hint.
func TestEndLeavesNoHint(t *testing.T) {
	t.Parallel()
	c := newReplicated(t, 2, 3)
	store := &late{newLasting(t).Store, make(chan struct{})}
	c.startOver("n3", store)
	c.awaitRing(3)
	n := c.node("n1")
	c.put(n, c.keyOf("n1", "k", 0), "v")
	time.AfterFunc(50*time.Millisecond, func() { close(store.taken) })
	c.kill("n1")
	if hints := n.upkeep.Hints(); hints > 0 {
		t.Errorf("%d hints", hints)
	}
}
