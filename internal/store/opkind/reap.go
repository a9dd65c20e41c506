package opkind

import "github.com/thunderdb/thunderdb/kv"

// An expiry writes nothing, so it is reported by the write that replaces the expired entry, in
// kv.Result.Expired. Only one write can do that. A reap is such a write for a key that nobody else writes.

// Reaped is the expiry of an entry that counts as expired, and has no expiry to report.
const Reaped = 1

// Unreported returns when an entry has expired, or 0 if it has no expiry to report at now.
func Unreported(e *kv.Entry, now int64) int64 {
	if e.Expires > Reaped && e.Expired(now) {
		return e.Expires
	}
	return 0
}

// NewReap returns a Delete that only replaces an entry with an unreported expiry. Its tombstone still
// counts as expired.
func NewReap(key []byte) kv.Op {
	return kv.Op{Verb: kv.Delete, Entry: kv.Entry{Key: key, Expires: Reaped}, If: &kv.Condition{}}
}

// IsReap reports whether an operation is from [NewReap].
func IsReap(op *kv.Op) bool { return op.Verb == kv.Delete && op.Expires == Reaped && op.If != nil }

// ReadFirst makes an operation of kind [Blind] one of kind [Write], whose result describes what it replaced.
func ReadFirst(op *kv.Op) { op.Blind = op.Blind && Of(op) != Blind }
