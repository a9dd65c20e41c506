package node

import (
	"testing"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/replica"
)

func TestStoreObserversRunInOrder(t *testing.T) {
	t.Parallel()
	n := &Node{replica: new(replica.Replica)}
	got := ""
	for _, name := range []string{"a", "b"} {
		n.ObserveStore(func(entries []kv.Entry) { got += name + string(entries[0].Key) })
	}
	n.replica.Observer.Applied([]kv.Entry{{Key: []byte("1")}}, nil)
	n.replica.Observer.Evicted([]byte("2"))
	if got != "a1b1" {
		t.Errorf("got %q, want a1b1", got)
	}
}
