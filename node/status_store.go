package node

import (
	"cmp"
	"context"

	"github.com/thunderdb/thunderdb/internal/store/storekind"
	"github.com/thunderdb/thunderdb/node/health"
	"github.com/thunderdb/thunderdb/node/internal/ringrules"
	"github.com/thunderdb/thunderdb/ring"
)

// storeOf returns a node's kind of store. If gossip does not give the exact kind, it tries to infer it from the
// node's statistics or the ring.
func storeOf(v *health.View, name string) storekind.Kind {
	kind := ringrules.StoreOf(v.Pool, name)
	if kind != storekind.Persistent && kind != storekind.Unknown {
		return kind
	}
	if v.Stats[name].Damage != nil { // Only the disk store reports on its files.
		return storekind.Disk
	}
	isMember := v.State != nil && v.State.Ring.Index(name) >= 0
	if isMember && v.State.Ring.Record().Cache { // Such a ring admits no other store.
		return storekind.Memcached
	}
	return kind
}

// logMixedStores warns about unsuitable combinations of store kinds among the members, until ctx is canceled.
func (n *Node) logMixedStores(ctx context.Context) error {
	newest := func() *ring.Ring { return cmp.Or(n.NextRing(), n.Ring()) }
	ringrules.LogMixedStores(ctx, newest, n.pool.View, n.logger)
	return nil
}
