package redisapi

import (
	"slices"
	"strings"

	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/service/redis/command"
)

// A key must be tracked before it is read. For a script those are the keys that it declares, and its result
// then tells which it has used.

// mayTrack reports whether any of the next commands may be tracked.
func (t *tracked) mayTrack() bool { return t != nil && !t.broadcast && (!t.optIn || t.caching) }

func (t *tracked) tracksNext() bool { return t.mayTrack() && (!t.optOut || !t.caching) }

// keysToTrack appends the stored keys that a command may read and the client may know of.
func (k *keyTracking) keysToTrack(keys [][]byte, r *row, db namespace.ID, args [][]byte) [][]byte {
	if r.script == nil && (r.data == nil || r.data.Access != command.Read) {
		return keys
	}
	for key := range r.Keys.Of(args) {
		if len(key) > 0 && len(key) <= command.MaxKey && k.c.grant.CheckKey(key) == nil {
			keys = append(keys, db.Key(key))
		}
	}
	return keys
}

// noteReads collects the keys of a command that is about to run. For EXEC, those are the keys of the transaction.
func (k *keyTracking) noteReads(r *row, args [][]byte) {
	t := k.active
	if t.tracksNext() && r.script == nil {
		k.finishOwnWrites(r)
		t.pending = k.keysToTrack(t.pending, r, k.c.session.DB, args)
	}
	if q := k.c.tx.queue; r.Name == "exec" && q != nil {
		if t.optIn && slices.ContainsFunc(q.rows, func(r *row) bool { return r.Name == "client|caching" }) {
			t.caching = true
		}
		for i := 0; i < len(q.rows) && t.tracksNext(); i++ {
			t.pending = k.keysToTrack(t.pending, q.rows[i], q.calls[i].DB, q.calls[i].Args)
		}
	}
	if !k.c.tx.replaying {
		t.reading = t.tracksNext()
	}
	t.caching = t.caching && (r.Name == "multi" || strings.HasPrefix(r.Name, "client|"))
}

// finishOwnWrites runs the batched writes of a NOLOOP client before its next read is tracked. Otherwise they would
// end that tracking without a message.
func (k *keyTracking) finishOwnWrites(next *row) {
	ops := k.c.batch.ops
	reads := next.data != nil && next.data.Access == command.Read
	followsWrite := len(ops) > 0 && ops[len(ops)-1].Verb.IsWrite()
	if k.active.noLoop && reads && followsWrite {
		k.c.barrier()
	}
}

// trackPending must precede the reads of the noted keys.
func (k *keyTracking) trackPending() {
	if t := k.active; t != nil && len(t.pending) > 0 {
		t.client.Track(k.c.ctx, t.pending)
		t.pending = nil
	}
}
