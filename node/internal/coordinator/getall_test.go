package coordinator_test

import (
	"fmt"
	"testing"

	"github.com/thunderdb/thunderdb/kv"
)

func TestReadOfManyKeysAsksOnlyOneQuorum(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3).grow(3)
	reads := make([]kv.Op, 100)
	for i := range reads {
		reads[i] = kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: fmt.Append(nil, "k", i)}}
	}
	// A peer that starts to lag changes the order within one read, so this may take several.
	c.await(func() bool { return c.node("n1").ReplicasAsked(reads) == 2 })
}
