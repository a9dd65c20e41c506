package server

import (
	"context"
	"errors"

	"github.com/thunderdb/thunderdb/internal/assembly"
	"github.com/thunderdb/thunderdb/internal/vocab/bootstrap"
	"github.com/thunderdb/thunderdb/ring"
)

// A node with Store.Shared that joins a temporary cluster continues in memory. Its store would otherwise outlive that
// cluster, and keep the node out of the next one.

// checkNotTemporary is the joinCheck of a node with Store.Shared.
func (i *instance) checkNotTemporary(context.Context, []ring.Member) error {
	if self, _ := i.pool.View().Find(i.Name); bootstrap.IsTemporary(self.Cluster) {
		return assembly.ErrTemporary
	}
	return nil
}

// continueInMemory closes and deletes the instance's unused disk store, and gives the next instance the memory store.
func (i *instance) continueInMemory(next *start) (err error) {
	i.Logger.Info("the cluster is temporary, so this node removes its unused store and keeps its data only in memory")
	next.shared = nil
	next.Store = Store{URL: storeMemory, Discard: i.Store.Discard}
	if next.memory, err = next.plan(); err != nil {
		return err
	}
	err = i.store.Close()
	i.store = nil
	return errors.Join(err, i.shared.remove(i.Store.dir()))
}
