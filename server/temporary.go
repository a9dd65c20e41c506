package server

import (
	"context"
	"errors"
	"net/netip"
	"os"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/vocab/bootstrap"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/ring"
	"github.com/thunderdb/thunderdb/server/assembly"
)

// A node with Store.Shared uses memory if it joins a temporary cluster. Its store would otherwise outlive that cluster,
// and keep the node out of the next one.
//
// The node asks its seeds before it touches the directory, which may hold the stores of a lasting cluster. If the seed
// starts later, a node with a new store finds out before it is admitted, and restarts.

// askSeedTimeout limits the wait for seeds that accept a connection but do not answer, as while they open their stores.
const askSeedTimeout = time.Second

// hasTemporarySeed reports whether a seed on loopback, where the demo runs, says that its cluster is temporary.
func (s *start) hasTemporarySeed() bool {
	n := thisNetwork()
	n.resolveSeeds(s.Cluster.Join)
	ctx, cancel := context.WithTimeout(context.Background(), timelimit.Of(askSeedTimeout))
	defer cancel()
	return slices.ContainsFunc(n.seeds, func(seed netip.AddrPort) bool {
		if !seed.Addr().IsLoopback() {
			return false
		}
		cluster, err := membership.ClusterAt(ctx, seed.String(), &s.secret.gossip) // The pool reports a seed's faults.
		return err == nil && bootstrap.IsTemporary(cluster)
	})
}

// useMemory replaces the shared directory with the memory store.
func (s *start) useMemory() (err error) {
	s.Logger.Info("the cluster is temporary, so this node keeps its data only in memory")
	s.shared = nil
	s.Store = Store{URL: storeMemory, Discard: s.Store.Discard}
	s.memory, err = s.plan()
	return err
}

// checkNotTemporary is the joinCheck of a node with Store.Shared.
func (i *instance) checkNotTemporary(context.Context, []ring.Member) error {
	if self, _ := i.pool.View().Find(i.Name); bootstrap.IsTemporary(self.Cluster) {
		return assembly.ErrTemporary
	}
	return nil
}

// deleteUnusedStore closes and deletes the instance's disk store.
func (i *instance) deleteUnusedStore() error {
	err := i.store.Close()
	i.store = nil
	return errors.Join(err, os.RemoveAll(i.Store.dir()))
}
