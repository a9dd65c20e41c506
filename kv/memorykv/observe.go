package memorykv

import "github.com/thunderdb/thunderdb/kv"

var _ kv.Observable = (*Store)(nil)

// Observe implements [kv.Observable].
func (m *Store) Observe(o kv.Observer) { m.observer.Store(&o) }

// notify reports a change of an entry that is not a tombstone. Its shard is locked.
func (m *Store) notify(key []byte, version kv.Version, expires int64, delta int) {
	if o := m.observer.Load(); o != nil {
		(*o).Changed(key, version, expires, delta)
	}
}
