package txn

import (
	"context"
	"time"

	"github.com/thunderdb/thunderdb/txn/session"
)

// A blocked request waits for a write to one of its keys. Those stay claimed, so every write but a blind one comes
// to the executor, and runs the key's waiters in the same batch. The recheck in each period finds a blind write or
// an expiry. Package session keeps the waiters in order, and its Table.Cancel ends the wait when the client times
// out or leaves.

// appendWoken appends the keys with waiters that a run has written. It skips those that the run's own request
// waits for, because taking from a key gives other waiters nothing.
func (b *batch) appendWoken(keys []string, tx *Tx, r *session.Request) []string {
	for _, w := range tx.keyWrites {
		k := w.key
		if k.Waker == tx.id && b.e.sessions.Awaited(k.Entry.Key) && !r.WaitsFor(k.Entry.Key) {
			keys = append(keys, k.Name())
		}
	}
	return keys
}

// serveWaiters runs the waiters of some keys, and of the keys that those write, as far as the attempt has space.
func (b *batch) serveWaiters(ctx context.Context, keys []string) {
	if len(keys) == 0 {
		return
	}
	run := func(r *session.Request) (failed bool) {
		tx := b.run(ctx, r, false)
		keys = b.appendWoken(keys, tx, r)
		return tx.err != nil
	}
	for i := 0; i < len(keys); i++ { //nolint:intrange // keys grows
		if !b.e.sessions.ServeWaiters(keys[i], b.cache.Attempt, b.full, run) {
			b.unserved = append(b.unserved, keys[i])
		}
	}
}

// full reports whether the attempt should serve no further waiters.
func (b *batch) full() bool {
	timeIsUp := len(b.outcomes) > 0 && time.Since(b.started) > batchTime
	return b.bytes > batchBytes || timeIsUp
}

// wakeExpired makes the waiters run again whose keys have expired, because some must then fail.
func (e *executor) wakeExpired() {
	now := e.l.node.Now()
	for name := range e.sessions.AwaitedKeys() {
		if k := e.cache.Keys[name]; k != nil && !k.Entry.Deleted && !k.Entry.Live(now) {
			e.sessions.Wake(name)
		}
	}
}
