package maintenance

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/thunderdb/thunderdb/internal/evict"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/admission"
	"github.com/thunderdb/thunderdb/node/internal/antientropy"
	"github.com/thunderdb/thunderdb/node/internal/replica"
	"github.com/thunderdb/thunderdb/node/peer"
)

// Hints, anti-entropy and rebalancing follow eviction instead of undoing it. If another replica
// lacks an entry that is below its eviction floor, this node evicts the entry too. An entry that
// must not be evicted is restamped: a quorum either rewrites it above the floor, or finds it stale.

const restampsAtOnce = 32

// rejection is an entry and the floor that keeps it out of another replica.
type rejection struct {
	entry kv.Entry
	floor kv.Version
}

// followEvictions evicts or restamps rejected entries.
func (m *Maintenance) followEvictions(ctx context.Context, rejected []rejection) error {
	kept, err := m.evictExpendable(ctx, rejected)
	m.tryRestamps(ctx, kept)
	return err
}

// tryRestamps restamps entries, and leaves failures to the next repair.
func (m *Maintenance) tryRestamps(ctx context.Context, entries []kv.Entry) {
	if err := m.restampAll(ctx, entries); err != nil {
		m.Logger.Debug("repair skipped a key", "error", err)
	}
}

// evictExpendable evicts the entries that may be evicted, and returns the others.
func (m *Maintenance) evictExpendable(ctx context.Context, rejected []rejection) (kept []kv.Entry, err error) {
	for i := range rejected {
		if e := &rejected[i].entry; !m.expendable(&rejected[i]) {
			kept = append(kept, *e)
		} else if err := m.Replica.Evict(ctx, kv.Ref{Key: e.Key, Version: e.Version}); err != nil {
			return nil, err
		}
	}
	return kept, nil
}

// expendable reports whether the policies of both replicas allow evicting the entry.
func (m *Maintenance) expendable(r *rejection) bool {
	cache := evict.CacheOf(m.Store)
	return cache != nil && min(cache.Policy().Scope(), evict.ScopeOf(r.floor)).Includes(&r.entry)
}

func (m *Maintenance) restampAll(ctx context.Context, entries []kv.Entry) error {
	var restamps errgroup.Group
	restamps.SetLimit(restampsAtOnce)
	for i := range entries {
		restamps.Go(func() error {
			_, err := m.restamp(ctx, entries[i].Key)
			return err
		})
	}
	return restamps.Wait()
}

// restamp has a quorum verify a key. If that fails and one of its replicas is forgotten, a retry may
// never succeed, so it reports the key as unverifiable instead of returning an error.
func (m *Maintenance) restamp(ctx context.Context, key []byte) (unverifiable bool, err error) {
	if err = m.Coordinator.Settle(ctx, key); err == nil || ctx.Err() != nil {
		return false, ctx.Err()
	}
	s := m.Ring.State()
	forgotten := func(at int) bool { return s.Forgotten(s.Read.Members()[at].Storage) }
	if !errors.Is(err, peer.ErrStale) && slices.ContainsFunc(s.Read.Replicas(s.Read.Partition(key)), forgotten) {
		return true, nil
	}
	return false, fmt.Errorf("verify a key that another replica may have evicted: %w", err)
}

// keepAll gets entries that must not be evicted past this node's eviction floors. They stay pending if any fails.
func (m *Maintenance) keepAll(ctx context.Context, offers []*offer) error {
	if len(offers) == 0 {
		return nil
	}
	s := m.Ring.State()
	var incoming []kv.Entry
	var checks errgroup.Group
	checks.SetLimit(restampsAtOnce)
	for _, o := range offers {
		if s.Reads(m.cfg.Storage, m.partitionOf(o.entry.Key)) {
			checks.Go(func() error { return m.restampOrReadmit(ctx, *o.entry) })
		} else {
			incoming = append(incoming, *o.entry) // inheritFloors verifies it.
		}
	}
	if len(incoming) > 0 {
		checks.Go(func() error { return m.Replica.Readmit(incoming) })
	}
	if err := checks.Wait(); err != nil {
		return err
	}
	for _, o := range offers {
		o.state = admission.Resolved
	}
	return nil
}

// restampOrReadmit keeps an entry if too few replicas are left to tell whether it is stale.
func (m *Maintenance) restampOrReadmit(ctx context.Context, e kv.Entry) error {
	if unverifiable, err := m.restamp(ctx, e.Key); !unverifiable {
		return err
	}
	return m.Replica.Readmit([]kv.Entry{e})
}

// inheritFloors completes a transfer: one source may have sent an entry whose successor another
// has evicted. A source that fails here counts as not compared.
func (c copier) inheritFloors(ctx context.Context, version uint64) error {
	s := c.Ring.State()
	sources := map[uint64]*source{}
	c.transfer.mu.Lock()
	for p, compared := range c.transfer.compared {
		for id := range compared {
			if member := s.Member(id); member != nil && c.Peers.Evicts(member.Name) {
				add(sources, member, p)
			}
		}
	}
	c.transfer.mu.Unlock()
	for id, from := range sources {
		remote := replica.NewSource(c.Peers, s, from.member, version)
		for chunk := range slices.Chunk(from.partitions, floorsAtOnce) {
			if err := c.inheritFrom(ctx, remote, chunk); err != nil {
				c.forgetSource(id)
				return fmt.Errorf("copy the eviction floors of %s: %w", from.member.Name, err)
			}
		}
	}
	return nil
}

func (c copier) forgetSource(id uint64) {
	c.transfer.mu.Lock()
	defer c.transfer.mu.Unlock()
	for _, compared := range c.transfer.compared {
		delete(compared, id)
	}
}

const floorsAtOnce = 16

// inheritFrom adopts a source's floors, and follows its evictions. The floors are read after the
// source's entries were pulled, so they cover every write that the pull has not brought.
func (c copier) inheritFrom(ctx context.Context, remote *replica.Remote, partitions []int) error {
	report, err := remote.Floors(ctx, partitions)
	if err != nil {
		return err
	}
	for p, floors := range report.Floors {
		if cache := evict.CacheOf(c.Store); cache != nil {
			cache.RaiseFloors(p, &floors)
		}
		theirs := map[string]kv.Version{}
		if err := listAll(ctx, remote, p, func(e *kv.Entry) { theirs[string(e.Key)] = e.Version }); err != nil {
			return err
		}
		var rejected []rejection
		err := listAll(ctx, c.local(false), p, func(e *kv.Entry) {
			floor := floors[evict.Slice(e.Key)]
			if v, held := theirs[string(e.Key)]; e.Version.Time <= floor && (!held || v.Compare(e.Version) > 0) {
				rejected = append(rejected, rejection{*e, evict.Floor(floor, report.Scope)})
			}
		})
		if err != nil {
			return err
		}
		kept, err := c.evictExpendable(ctx, rejected)
		if err != nil {
			return err
		}
		if err := c.restampAll(ctx, kept); err != nil {
			return err
		}
	}
	return nil
}

// listAll visits a partition's entries, without their values.
func listAll(ctx context.Context, r antientropy.Replica, partition int, visit func(*kv.Entry)) error {
	for from := []byte(nil); ; {
		page, next, err := r.List(ctx, partition, from, false)
		for i := range page {
			visit(&page[i])
		}
		from = next
		if err != nil || len(next) == 0 {
			return err
		}
	}
}
