package kv

import (
	"errors"
	"slices"
)

// Errors of operations.
var (
	// ErrPrecondition is returned when the condition of a conditional write
	// does not hold.
	ErrPrecondition = errors.New("precondition failed")
	// ErrConflict is returned when a conditional write raced another write of
	// the key; it was not stored, and may be tried again.
	ErrConflict = errors.New("conflicting write")
	// ErrBadNeed is returned for an operation that asks for the answers of more
	// replicas than its key has. Nothing was applied.
	ErrBadNeed = errors.New("more replicas requested than the key has")
)

// Verb is what an operation does.
type Verb uint8

// The verbs. Their numbers are part of the peer protocol.
const (
	Get    Verb = 1 // read the entry and its value
	Put    Verb = 2
	Delete Verb = 3

	// Apply, Promise, Withdraw and Purge are what a coordinator asks of a replica;
	// clients never do.

	// Apply keeps the entry where it supersedes the one that the replica holds. The
	// result's Entry.Version is what it holds afterwards. The error is
	// ErrConflict where the version is below one that was promised.
	Apply Verb = 4
	// Promise has the replica refuse entries of Key that are older than Version
	// from now on. The result's Entry is what it holds, with the value. The
	// error is ErrConflict where a higher version was promised already.
	Promise Verb = 5
	// Withdraw takes a Promise of exactly this Version back, for a writer that has
	// applied nothing under it and never will.
	Withdraw Verb = 6
	// Purge removes the key's entry where it is exactly of this Version, without a
	// trace.
	Purge Verb = 7

	// Update has a function make what the key is to hold from what it holds: see
	// [Change]. Clients ask for it.
	Update Verb = 8

	// Publish gives Value to who subscribes to the channel Key, and stores nothing: see
	// node.Node.Publish. Blind says that it is a channel of SPUBLISH.
	Publish Verb = 9

	// Barrier has a majority hold the key's content under Version or a newer one, so that no
	// older write can take effect any more. With the zero Version the key always gets a new one.
	// The result's Entry.Version is what they hold. Only nodes send it.
	Barrier Verb = 10
	// Trace asks a replica for the Tag with which it recently applied Version of Key. The result's
	// Entry.Value is that, or empty. Only nodes send it.
	Trace Verb = 11
	// Message carries Value between the transaction layers of two nodes, and stores nothing.
	Message Verb = 12
)

// IsWrite reports whether the verb changes its key for a client: it is Put, Delete or
// Update.
func (v Verb) IsWrite() bool { return v == Put || v == Delete || v == Update }

// String returns the verb as it stands in a batch, or in a message: get, put,
// delete, apply, promise, withdraw, drop, update, publish, barrier, trace, message.
func (v Verb) String() string {
	switch v {
	case Get:
		return "get"
	case Put:
		return "put"
	case Delete:
		return "delete"
	case Apply:
		return "apply"
	case Promise:
		return "promise"
	case Withdraw:
		return "withdraw"
	case Purge:
		return "drop"
	case Update:
		return "update"
	case Publish:
		return "publish"
	case Barrier:
		return "barrier"
	case Trace:
		return "trace"
	case Message:
		return "message"
	}
	return "invalid verb"
}

// All is every replica there is, as the Need of an operation.
const All = -1

// Op is one operation on one key, as a client asked for it, or as a coordinator
// asks a replica for its part of one.
type Op struct {
	Verb Verb
	// Entry is what the operation is about. Of a client's it has the key; and of a Put the
	// value, its type and its expiry. Its coordinator adds the version and gives it to the
	// replicas. Of a Promise the version is the lowest that it leaves allowed, of a Withdraw
	// that of the promise, and of a Purge what is removed. An Update may have an expiry,
	// which the key gets whatever its function says.
	Entry
	// Blind says that whoever asked does not want to know whether the key
	// existed, which spares a bulk load a read a record. Of a Get between nodes
	// it says that the value is not wanted, and of an Apply that others hold the
	// entry: a replica that refuses it lacks it.
	Blind bool
	// If, where it is not nil, must hold for a Put, Delete or Update to be done.
	If *Condition
	// Change says what an Update does. On a Get it stays at the client's node, and says what to run
	// instead if the key is a large collection or in use by a transaction.
	Change *Change
	// Need is how many replicas must answer a read or acknowledge a write: 0 is
	// a majority, All is all of them, any other is that many.
	Need int
	// Tag identifies the operation between nodes, so that it is applied exactly once. Clients
	// leave it nil.
	Tag []byte
}

// Result is what became of an Op.
type Result struct {
	// Entry is what the key holds after the operation: with its value after a
	// Get or Promise, without it after the others; after an Apply it is but the
	// version. After an Update its Value is what the function answers. After a failed precondition it is the
	// entry that the condition was judged on. It is the zero Entry where the
	// key holds nothing.
	Entry Entry
	// Existed says, after a Put, Delete or Update, that a live entry was there before.
	// It means nothing after a Blind one. After an Apply it says that something newer was, so
	// that the entry was never held.
	Existed bool
	// Receipt says how the operation came about. Between a coordinator and a
	// replica it is zero.
	Receipt Receipt
	// Err is nil, ErrNotFound (Get of a key without a live entry;
	// Entry is the tombstone where there is one), ErrPrecondition, ErrConflict, a Refusal,
	// an error of the store, or of reaching the node that owns the key.
	Err error
}

// FailAll makes err the result of every operation.
func FailAll(results []Result, err error) {
	for i := range results {
		results[i] = Result{Err: err}
	}
}

// Receipt says how an operation came about.
type Receipt struct {
	N        int    // replicas of the key
	Need     int    // how many of them had to answer: R of a read, W of a write
	Answered int    // how many answered a read, or acknowledged a write
	Durable  int    // how many hold a write where it survives a crash
	Hinted   int    // for how many a write is kept until they are back
	Repaired int    // how many stale replicas a read mended
	Ring     uint64 // the ring version it ran under
}

// Condition is a precondition on the live entry of a key (RFC 9110, sections
// 13.1.1 and 13.1.2). The zero Condition always holds.
type Condition struct {
	// Match, where Matches is set, must contain the entry's version. With
	// MatchAny any live entry will do.
	Match    []Version
	Matches  bool
	MatchAny bool
	// NoneMatch must not contain the entry's version. With NoneMatchAny there
	// must be no live entry.
	NoneMatch    []Version
	NoneMatchAny bool
	// Tombstones makes Match apply to the key's last write even if it has been deleted or has
	// expired. The zero Version then matches a key with no entry. On a Get, it requests the
	// version of an expired entry, which is returned as a tombstone.
	Tombstones bool
	// Since, with Tombstones, is a Unix millisecond before Match was read. A key with no entry then
	// matches any version, because its tombstone may have been purged. But if tombstones after
	// Since may have been purged too, the coordinator fails the condition, and a Get returns a
	// tombstone with a version that no write has.
	Since int64
}

// Holds reports whether c is true of e, judged live or not at now in Unix
// milliseconds. The zero Entry stands for a key that holds nothing.
func (c *Condition) Holds(e *Entry, now int64) bool {
	live := !e.Version.IsZero() && e.Live(now)
	switch {
	case c.MatchAny && !live:
		return false
	case c.Tombstones && !e.Version.Written() && e.Version.Time < Reading(c.Since):
		return true
	case c.Matches && !c.MatchAny && (!live && !c.Tombstones || !slices.Contains(c.Match, e.Version)):
		return false
	case c.NoneMatchAny && live:
		return false
	}
	return !live || !slices.Contains(c.NoneMatch, e.Version)
}
