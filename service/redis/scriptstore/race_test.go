package scriptstore

import (
	"iter"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/service/redis/script"
)

// mapCluster keeps its keys in a map, and calls pause after each request.
type mapCluster struct {
	entries map[string]*kv.Entry
	pause   func()
}

func (c mapCluster) Perform(ops ...kv.Op) ([]node.Reply, error) {
	defer c.pause()
	replies := make([]node.Reply, len(ops))
	for i, op := range ops {
		key := string(op.Key)
		switch old := c.entries[key]; {
		case op.Verb == kv.Put:
			c.entries[key] = &op.Entry
		case op.Verb == kv.Delete:
			c.entries[key] = nil
		case op.Verb == kv.Update:
			c.entries[key], replies[i].Entry.Value, replies[i].Err = UpdateIndex(old, op.Change.Args, 0)
		case old == nil:
			replies[i].Err = kv.ErrNotFound
		default:
			replies[i].Entry = *old
		}
	}
	return replies, nil
}

func TestScriptSavedDuringItsRemovalCanBeFlushed(t *testing.T) {
	t.Parallel()
	const steps = 8
	program := &script.Program{SHA: strings.Repeat("a", shaDigits), Source: []byte("return 1")}
	save := func(c Cluster) error { return new(Store).Save(c, program, Evaluated) }
	flush := new(Store).Flush
	for order := range 1 << steps {
		entries := map[string]*kv.Entry{}
		run := func(do func(Cluster) error, pause func()) {
			if err := do(mapCluster{entries, pause}); err != nil {
				t.Error(err)
			}
		}
		start := func(do func(Cluster) error) (step func() (int, bool), finish func()) {
			return iter.Pull(func(yield func(int) bool) { run(do, func() { yield(0) }) })
		}
		run(save, func() {})
		stepSave, finishSave := start(save)
		stepFlush, finishFlush := start(flush)
		for bit := range steps {
			if order>>bit&1 == 0 {
				stepSave()
			} else {
				stepFlush()
			}
		}
		finishSave()
		finishFlush()
		run(flush, func() {})
		for key, entry := range entries {
			if entry != nil {
				t.Fatalf("in order %08b, %q survives a flush", order, key)
			}
		}
	}
}
