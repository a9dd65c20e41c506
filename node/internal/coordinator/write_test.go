package coordinator_test

import (
	"errors"
	"iter"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

// A load that skips existing keys also skips those that their owner has missed. If a record that brings its
// version replaces a tombstone, it gets a new one.
func TestCreatingLoadReplacesNothing(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3).grow(3)
	n := c.node("n1")
	held := entryAt(string(c.keyOf("n2")), -time.Minute)
	deleted := []byte("deleted")
	for _, each := range c.running() {
		each.OwnCopy.EndDistrust()
		if each.Name() == "n2" {
			continue
		}
		if err := each.Store.Apply(t.Context(), []kv.Entry{held}, nil); err != nil {
			t.Fatal(err)
		}
	}
	deletion := n.mustDo(kv.Op{Verb: kv.Delete, Entry: kv.Entry{Key: deleted}, Need: kv.All}).Entry.Version
	load := n.Load(t.Context(), func(f node.Failure) { t.Error(f.Err) })
	withVersion := node.Record{Key: deleted, Create: true, Version: held.Version}
	err := errors.Join(load.Add(node.Record{Key: held.Key, Create: true}), load.Add(withVersion), load.Close())
	if err != nil || load.Existing() != 1 {
		t.Errorf("%d were skipped, %v", load.Existing(), err)
	}
	if created := n.mustDo(get(deleted)).Entry.Version; created.Compare(deletion) <= 0 {
		t.Errorf("deleted at %v, and created at %v", deletion, created)
	}
}

// A node groups small writes, and nothing that would keep a group waiting.
func TestWhichWritesAreGrouped(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2).grow(2)
	n := c.node("n1")
	grouped := 0
	n.CountGrouped(&grouped)
	keys, stop := iter.Pull(c.keysOf("n1"))
	defer stop()
	for name, tt := range map[string]struct {
		op   kv.Op
		want int
	}{
		"put":         {kv.Op{Verb: kv.Put}, 2},
		"delete":      {kv.Op{Verb: kv.Delete}, 2},
		"get":         {kv.Op{Verb: kv.Get}, 0},
		"to all":      {kv.Op{Verb: kv.Put, Need: kv.All}, 0},
		"conditional": {kv.Op{Verb: kv.Put, If: &kv.Condition{MatchAny: true}}, 2},
		"large":       {kv.Op{Verb: kv.Put, Entry: kv.Entry{Value: make([]byte, timelimit.LargeTransfer)}}, 0},
	} {
		grouped = 0
		tt.op.Key, _ = keys()
		n.Do(t.Context(), &tt.op, nil)
		n.DoAll(t.Context(), []kv.Op{tt.op})
		if grouped != tt.want {
			t.Errorf("%s: %d of 2 were grouped, want %d", name, grouped, tt.want)
		}
	}
}
