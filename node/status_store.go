package node

import (
	"cmp"
	"context"

	"github.com/thunderdb/thunderdb/internal/store/storekind"
	"github.com/thunderdb/thunderdb/node/health"
	"github.com/thunderdb/thunderdb/node/internal/ringrules"
	"github.com/thunderdb/thunderdb/ring"
)

// storeOf returns a node's kind of store. For a member that gossip does not know, the ring may tell.
func storeOf(v *health.View, name string) storekind.Kind {
	kind := ringrules.StoreOf(v.Pool, name)
	isMember := v.State != nil && v.State.Ring.Index(name) >= 0
	if kind == storekind.Unknown && isMember && v.State.Ring.Record().Cache { // Such a ring admits no other store.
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
