package memorykv

import "github.com/thunderdb/thunderdb/kv"

var _ kv.Observable = (*Store)(nil)

type observer struct {
	kv.Observer
	overwrites kv.OverwriteObserver // the same observer, or nil if it lacks this interface
}

// Observe implements [kv.Observable].
func (m *Store) Observe(o kv.Observer) {
	overwrites, _ := o.(kv.OverwriteObserver)
	m.observer.Store(&observer{o, overwrites})
}

// notify tells the observer that the record old was replaced by the entry now. Either may be nil. The caller
// must hold the shard's lock.
func (m *Store) notify(old *record, now *kv.Entry) {
	o := m.observer.Load()
	if o == nil {
		return
	}
	removed := old != nil && old.flags&flagDeleted == 0
	added := now != nil && !now.Deleted
	isPlainOverwrite := removed && added && old.expires == now.Expires
	if isPlainOverwrite && o.overwrites != nil && o.overwrites.IgnoresOverwrite(old.key, old.version) {
		return
	}
	if removed {
		o.Changed(old.key, old.version, old.expires, -1)
	}
	if added {
		o.Changed(now.Key, now.Version, now.Expires, 1)
	}
}
