package service

import (
	"fmt"

	"github.com/dustin/go-humanize"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/service/redis/command"
)

// WatchSet has the keys that a client has named in WATCH. Its errors are error replies.
type WatchSet struct {
	session *Session
	keys    map[string]watched // by stored key
	memory  *work.Holder
	bytes   int
	// The node keeps the tombstones that were written since the first WATCH, until unpin.
	since int64
	unpin func()
	// retries outlasts Clear.
	retries watchRetries
}

// watched is the state of a key when it was watched.
type watched struct {
	// version is that of its last write, or zero if none is known.
	version kv.Version
	// tombstone says that the key was missing and version covers deletes and expired entries, so
	// that a key that is created and removed again counts as changed.
	tombstone bool
	// paged says that the key was a large collection, which only an executor serves.
	paged bool
}

// condition returns the condition that the key has not changed. since is as in kv.Condition.
func (w watched) condition(since int64) *kv.Condition {
	if w.tombstone {
		return &kv.Condition{Match: []kv.Version{w.version}, Matches: true, Tombstones: true, Since: since}
	}
	return command.IfVersion(w.version) // which also fails once the key has expired
}

// unchanged returns the condition that EXEC sends for a watched key.
func (w *WatchSet) unchanged(state watched) *kv.Condition {
	c := state.condition(w.since)
	if p := w.retries.priority; p != nil {
		p.Mark(c)
	}
	return c
}

// Any reports whether the session has watched keys.
func (w *WatchSet) Any() bool { return len(w.keys) > 0 }

// Add makes the next MULTI conditional on keys being unchanged.
func (w *WatchSet) Add(keys [][]byte) error {
	if w.unpin == nil {
		w.since, w.unpin = w.session.node.PinTombstones()
	}
	stored := make([][]byte, len(keys))
	for i, key := range keys {
		stored[i] = w.session.DB.Key(key)
	}
	if err := w.reserve(stored); err != nil {
		return err
	}
	w.retries.begin(w.session, stored)
	states, err := w.observe(stored, &kv.Condition{Tombstones: true})
	if w.keys == nil {
		w.keys = map[string]watched{}
	}
	for i, state := range states {
		if _, again := w.keys[string(stored[i])]; !again {
			w.keys[string(stored[i])] = state
		}
	}
	return err
}

// reserve takes the memory for more watched keys, which stays until Clear.
func (w *WatchSet) reserve(keys [][]byte) error {
	const watchBytes, copies = 384, 3 // also of the conditions that EXEC sends
	count := len(w.keys)
	bytes := w.bytes
	for _, key := range keys {
		if _, again := w.keys[string(key)]; !again {
			count++
			bytes += watchBytes + copies*len(key)
		}
	}
	if limit := w.session.pool.Capacity() / 2; bytes > limit { // EXEC needs as much again
		return resp.Error(fmt.Sprintf("ERR watching %d keys needs more memory than the node's limit of %s for one connection; use UNWATCH",
			count, humanize.IBytes(uint64(limit))))
	}
	if w.memory == nil {
		w.memory = w.session.work.newHolder()
	}
	if err := w.memory.Reserve(w.session.ctx, w.session.pool, bytes); err != nil {
		return command.Rejection(err)
	}
	w.setBytes(bytes)
	return nil
}

// setBytes marks a connection with many watches as holding memory, so that it cannot idle while others wait.
func (w *WatchSet) setBytes(bytes int) {
	w.session.room.Conn.Hold(max(0, bytes-work.Free) - max(0, w.bytes-work.Free))
	w.bytes = bytes
}

// Clear forgets all watched keys.
func (w *WatchSet) Clear() {
	w.retries.abandon(w.session)
	if w.unpin != nil {
		w.unpin()
	}
	if w.bytes > 0 {
		w.memory.Release()
		w.setBytes(0)
	}
	w.keys = nil
	w.since = 0
	w.unpin = nil
}

// observe reads the state of stored keys, and keeps none of their values. tombstones is the condition of the reads.
func (w *WatchSet) observe(keys [][]byte, tombstones *kv.Condition) ([]watched, error) {
	ops := make([]kv.Op, len(keys))
	for i, key := range keys {
		ops[i] = kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: key}, If: tombstones}
		if err := command.Check(w.session.Grant, &ops[i]); err != nil {
			return nil, err
		}
	}
	states := make([]watched, len(keys))
	results := w.session.Start(ops)
	for i := range states {
		op, replies := results.Next(1)
		if err := command.Failure(op, replies); err != nil {
			return nil, err
		}
		if missing := replies[0].Err != nil; !missing || tombstones != nil {
			entry := &replies[0].Entry
			paged := collection.TypeOf(entry.ContentType) != collection.String && collection.IsStub(entry.Value)
			states[i] = watched{version: entry.Version, tombstone: missing, paged: paged}
		}
	}
	return states, nil
}
