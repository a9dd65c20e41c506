package node

import (
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/replica"
)

// ObserveStore registers a function to call after each write to the local store, even a failed one. Observers
// run in the order in which they were added, and must not block or retain the entries. ObserveStore must be
// called before Run and before any operation. It is for package server.
func (n *Node) ObserveStore(observe func(entries []kv.Entry)) {
	n.observers.writes = append(n.observers.writes, observe)
	n.replica.Observer = &n.observers
}

// storeObserver passes the changes of the store to the node's observers, and then to its watch layer.
type storeObserver struct {
	writes  []func([]kv.Entry)
	watches replica.Observer // It is nil without AttachWatches.
}

// Applied implements replica.Observer.
func (o *storeObserver) Applied(entries []kv.Entry, applied []kv.Applied) {
	for _, observe := range o.writes {
		observe(entries)
	}
	if o.watches != nil {
		o.watches.Applied(entries, applied)
	}
}

// Evicted implements replica.Observer.
func (o *storeObserver) Evicted(key []byte) {
	if o.watches != nil {
		o.watches.Evicted(key)
	}
}

// Recovered tells the watch layer that keys may have vanished without a write.
func (o *storeObserver) Recovered() {
	if o.watches != nil {
		o.watches.Recovered()
	}
}
