package census

import (
	"testing"

	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/kv/memorykv"
)

func TestCountsInternalEntries(t *testing.T) {
	t.Parallel()
	const partitions = 4
	for _, observable := range []bool{true, false} {
		store, err := memorykv.New(memorykv.Options{Partitions: partitions})
		if err != nil {
			t.Fatal(err)
		}
		defer store.Close()
		var c *Census
		var clock uint64
		write := func(id namespace.ID, key string, deleted bool) {
			clock++
			e := kv.Entry{Key: id.Key([]byte(key)), Version: kv.Version{Time: clock, Node: 1}, Deleted: deleted}
			if err := store.Apply(t.Context(), []kv.Entry{e}, make([]kv.Applied, 1)); err != nil {
				t.Fatal(err)
			}
			if c != nil {
				c.WrittenKey(kv.Partition(e.Key, partitions), e.Key)
			}
		}
		want := func(n int64) {
			t.Helper()
			if err := c.Refresh(t.Context()); err != nil || c.Internal() != n {
				t.Errorf("observable %t: %d internal entries, %v, want %d", observable, c.Internal(), err, n)
			}
		}
		write(namespace.Internal, "old", false)
		var scanner kv.Scanner = store
		if !observable {
			scanner = struct {
				kv.Scanner
				kv.Counter
			}{store, store}
		}
		c = New(scanner, partitions, func([]byte, kv.Version) bool { return false })
		want(1)
		write(namespace.Internal, "new", false)
		write(namespace.Internal, "new", false)
		write(0, "\xff\xff", false)
		write(15, "k", false)
		want(2)
		write(namespace.Internal, "old", true)
		want(1)
	}
}
