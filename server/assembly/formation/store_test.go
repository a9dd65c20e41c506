package formation

import (
	"context"
	"slices"
	"sync/atomic"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/kv/memorykv"
)

// partitions is far below the default, which makes a run cheap.
const partitions = 16

// disk holds the contents of a store. Only that of a durable store outlives a process.
type disk struct {
	entries *memorykv.Store
	peers   atomic.Pointer[[]byte]
}

func newDisk() *disk {
	entries, err := memorykv.New(memorykv.Options{Partitions: partitions})
	if err != nil {
		panic(err) // The options are constant.
	}
	return &disk{entries: entries}
}

// store is a process's access to a disk. It changes nothing after the process has been killed.
type store struct {
	*memorykv.Store
	disk    *disk
	durable bool
	alive   context.Context
}

// Durable implements kv.Durable.
func (s *store) Durable() bool { return s.durable }

// Apply implements kv.Store.
func (s *store) Apply(ctx context.Context, entries []kv.Entry, done []kv.Applied) error {
	if s.alive.Err() != nil {
		return kv.ErrClosed
	}
	return s.Store.Apply(ctx, entries, done)
}

// Purge implements kv.Purger.
func (s *store) Purge(ctx context.Context, refs []kv.Ref, purged []bool) error {
	if s.alive.Err() != nil {
		return kv.ErrClosed
	}
	return s.Store.Purge(ctx, refs, purged)
}

// SaveMeta implements kv.Metadata.
func (s *store) SaveMeta(ctx context.Context, name string, data []byte) error {
	if s.alive.Err() != nil {
		return kv.ErrClosed
	}
	return s.Store.SaveMeta(ctx, name, data)
}

// Load implements membership.PeerStore.
func (s *store) Load() ([]byte, error) {
	if saved := s.disk.peers.Load(); saved != nil {
		return *saved, nil
	}
	return nil, nil
}

// Save implements membership.PeerStore.
func (s *store) Save(data []byte) error {
	if s.alive.Err() != nil {
		return kv.ErrClosed
	}
	saved := slices.Clone(data)
	s.disk.peers.Store(&saved)
	return nil
}
