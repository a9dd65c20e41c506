package memorykv

import (
	"bytes"
	"context"
	"sync"

	"github.com/thunderdb/thunderdb/kv"
)

// metadata holds the data saved by SaveMeta, by name.
type metadata struct {
	mu     sync.Mutex // guards values
	values map[string][]byte
}

// LoadMeta implements [kv.Metadata].
func (m *Store) LoadMeta(_ context.Context, name string) ([]byte, error) {
	if m.isClosed() {
		return nil, kv.ErrClosed
	}
	m.meta.mu.Lock()
	defer m.meta.mu.Unlock()
	data, ok := m.meta.values[name]
	if !ok {
		return nil, kv.ErrNotFound
	}
	return bytes.Clone(data), nil
}

// SaveMeta implements [kv.Metadata].
func (m *Store) SaveMeta(_ context.Context, name string, data []byte) error {
	if m.isClosed() {
		return kv.ErrClosed
	}
	m.meta.mu.Lock()
	defer m.meta.mu.Unlock()
	if m.meta.values == nil {
		m.meta.values = make(map[string][]byte)
	}
	m.meta.values[name] = bytes.Clone(data)
	return nil
}

// isClosed reports whether the store is closed.
func (m *Store) isClosed() bool {
	s := &m.shards[0]
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.closed
}
