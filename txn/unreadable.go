package txn

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/store/unreadable"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn/cache"
	"github.com/thunderdb/thunderdb/txn/storage"
)

// unreadableKeys remembers the damaged values that this node's executors and exports have met, until their keys are
// deleted or overwritten.
type unreadableKeys struct {
	mu     sync.Mutex // guards values
	values map[string]valueID
}

// valueID identifies a large collection by its tree, which outlasts its changes, and any other value by its version.
type valueID struct {
	tree    collection.TreeID
	version kv.Version
}

func valueIDOf(e *kv.Entry) valueID {
	if tree := collection.TreeOf(e); tree != 0 {
		return valueID{tree: tree}
	}
	return valueID{version: e.Version}
}

// NoteUnreadable reports that the value of a stored key is damaged. It does nothing if e is nil.
func (l *Layer) NoteUnreadable(e *kv.Entry) {
	if e == nil {
		return
	}
	key := e.Key
	u := &l.unreadable
	u.mu.Lock()
	defer u.mu.Unlock()
	if _, known := u.values[string(key)]; known || len(u.values) >= unreadable.MaxKeys {
		return
	}
	if u.values == nil {
		u.values = map[string]valueID{}
	}
	u.values[string(key)] = valueIDOf(e)
	l.cfg.Logger.Error("a key is damaged and cannot be read", "key", unreadable.Name(key), "advice", unreadable.Advice)
}

// Unreadable returns the keys that are known to be damaged, or nil.
func (l *Layer) Unreadable() *unreadable.Report {
	u := &l.unreadable
	u.mu.Lock()
	defer u.mu.Unlock()
	if len(u.values) == 0 {
		return nil
	}
	var report unreadable.Report
	for _, key := range slices.Sorted(maps.Keys(u.values)) {
		report.Keys = append(report.Keys, []byte(key))
	}
	return &report
}

// recheckUnreadable forgets the keys that no longer have their damaged values.
func (l *Layer) recheckUnreadable(ctx context.Context) {
	report := l.Unreadable()
	if report == nil {
		return
	}
	var reads []kv.Op
	for _, key := range report.Keys {
		reads = append(reads, storage.ReadOp(key))
	}
	results := l.store.DoAll(ctx, reads)
	u := &l.unreadable
	u.mu.Lock()
	defer u.mu.Unlock()
	for i, key := range report.Keys {
		if storage.ReadError(&results[i]) != nil {
			continue
		}
		current, _ := cache.ReadKey(key, &results[i])
		if !current.Entry.Live(l.node.Now()) || valueIDOf(&current.Entry) != u.values[string(key)] {
			delete(u.values, string(key))
		}
	}
}

// NoteDamage remembers the key of a damaged tree. It is reported only with the run's result, because a run that is
// repeated may have combined an outdated stub with newer pages. Exports report their own findings.
func (p txPages) NoteDamage(tree collection.TreeID) {
	if p.tx.err != nil || p.tx.scope.system {
		return
	}
	for _, k := range p.tx.w.cache.Keys {
		if collection.TreeOf(&k.Entry) == tree {
			p.tx.damaged = new(k.Entry)
		}
	}
}

func (p txPages) abortDamaged(tree collection.TreeID) {
	p.NoteDamage(tree)
	p.tx.Abort(errDamaged)
}
