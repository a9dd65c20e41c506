package kv

import (
	"errors"
	"slices"
)

// Errors that an operation can return in [Result.Err].
var (
	// ErrPrecondition is returned when the condition of a write does not hold.
	ErrPrecondition = errors.New("precondition failed")
	// ErrConflict is returned when a conditional write lost a race for its key. Nothing was stored,
	// and it is safe to retry.
	ErrConflict = errors.New("conflicting write")
	// ErrBadNeed is returned when Op.Need exceeds the replication factor. Nothing was applied.
	ErrBadNeed = errors.New("more replicas requested than the key has")
)

// Verb is what an operation does. Clients use Get, Put, Delete, Update and Publish. Only nodes send the others.
type Verb uint8

// The verbs. Their numbers are part of the peer protocol.
const (
	// Get reads Key. The result's Entry includes the value.
	Get Verb = 1
	// Put stores Value, ContentType and Expires under Key.
	Put Verb = 2
	// Delete replaces Key's entry with a tombstone.
	Delete Verb = 3
	// Apply stores the entry on a replica if it supersedes the stored one. The result's Entry.Version is the stored
	// version afterward. It fails with ErrConflict if the replica has accepted a Promise with a higher version.
	Apply Verb = 4
	// Promise makes a replica reject entries of Key below Version (the Paxos prepare phase). The result's
	// Entry is the stored one, with its value. It fails with ErrConflict if a higher version was promised.
	Promise Verb = 5
	// Withdraw cancels the Promise that was made for exactly Version. The sender must never apply an entry with
	// that version.
	Withdraw Verb = 6
	// Purge removes Key's entry from a replica if it has exactly Version, and leaves no tombstone.
	Purge Verb = 7
	// Update atomically replaces Key's entry with the output of a function; see [Change]. The result's
	// Entry.Value is the function's answer. A nonzero Expires overrides the expiry that the function sets.
	Update Verb = 8
	// Publish sends Value to the subscribers of the channel Key, and stores nothing.
	Publish Verb = 9
	// Barrier makes sure that a majority of replicas store Key's current content with Version or a newer one,
	// so that no delayed older write can take effect. If Version is zero, the key always gets a new version.
	// The result's Entry.Version is the stored version.
	Barrier Verb = 10
	// Trace asks a replica for the Tag with which it recently applied Version of Key. The result's
	// Entry.Value is that tag, or empty.
	Trace Verb = 11
	// Message carries Value between the transaction layers of two nodes, and stores nothing.
	Message Verb = 12
	// The numbers 13 and 14 belong to package internal/pubqueue.
)

// IsWrite reports whether the verb is a client's write: Put, Delete or Update.
func (v Verb) IsWrite() bool { return v == Put || v == Delete || v == Update }

var verbNames = [...]string{
	Get: "get", Put: "put", Delete: "delete", Apply: "apply", Promise: "promise", Withdraw: "withdraw",
	Purge: "drop", Update: "update", Publish: "publish", Barrier: "barrier", Trace: "trace", Message: "message",
}

// String returns the verb's name in batches and error messages. It is in lower case, and "drop" for Purge.
func (v Verb) String() string {
	if v == 0 || int(v) >= len(verbNames) {
		return "invalid verb"
	}
	return verbNames[v]
}

// All is the value of Op.Need that requires an answer from every replica.
const All = -1

// Op is one operation on one key: a client's request, or a coordinator's request to a replica.
type Op struct {
	Verb Verb
	// Entry holds the key, and the other arguments that the verb documents. The coordinator assigns
	// the Version of a client's write.
	Entry
	// Blind selects a variant of the verb:
	//
	//   - Get: the result may omit the value.
	//   - Put, Delete: the coordinator does not read the key first, so Result.Existed is undefined.
	//   - Put with If.NoneMatchAny: a bulk load is creating the key, which may keep the given Version.
	//   - Publish: the channel is sharded, as for SPUBLISH.
	//   - Apply: other replicas already hold the entry, so this is a repair.
	//   - Purge: the entry is obsolete, and is removed regardless of the GC threshold.
	Blind bool
	// If is an optional condition that must hold for a Put, Delete or Update to take effect. For its meaning in
	// a Get, see Condition.Tombstones.
	If *Condition
	// Change is the function that an Update runs. In a Get, it names a function to run in place of the plain read if
	// the key is a large collection or in use by a transaction. The Change of a Get is never sent to other nodes.
	Change *Change
	// Need is the number of replicas that must answer a read or acknowledge a write. 0 means a
	// majority; see also All.
	Need int
	// Tag identifies the operation between nodes, so that it is applied exactly once. Clients
	// leave it nil.
	Tag []byte
}

// Result is the outcome of an Op.
type Result struct {
	// Entry is the key's entry after the operation, or the zero Entry if it has none. It omits the value
	// unless the verb documents otherwise. With ErrPrecondition it is the entry that failed the
	// condition, and with ErrNotFound the tombstone, if there is one.
	Entry Entry
	// Existed reports whether the key had a live entry before a Put, Delete or Update. After an Apply
	// it reports that the replica already had a newer entry, and so never stored this one.
	Existed bool
	// Computed reports that a Get ran its Op.Change. Only Entry.Value is then set, and holds the function's answer.
	Computed bool
	// Expired is set if a write replaced an entry that had already expired, and holds that entry's expiry time.
	// It is undefined after a Blind write.
	Expired int64
	// Receipt counts the replicas that took part. The coordinator fills it in.
	Receipt Receipt
	// Err is nil, ErrNotFound (for a Get of a key without a live entry), ErrPrecondition, ErrConflict,
	// a Refusal, a store's error, or a failure to reach the key's replicas.
	Err error
}

// FailAll makes err the result of every operation.
func FailAll(results []Result, err error) {
	for i := range results {
		results[i] = Result{Err: err}
	}
}

// Receipt counts the replicas that took part in an operation.
type Receipt struct {
	N        int    // replicas of the key
	Need     int    // required answers: R for a read, W for a write
	Answered int    // replicas that answered a read or acknowledged a write
	Durable  int    // replicas on which the write survives a crash
	Hinted   int    // replicas that will get the write by hinted handoff
	Repaired int    // stale replicas that the read repaired
	Ring     uint64 // the ring version that was used
}

// Condition is a precondition on the live entry of a key (RFC 9110, sections
// 13.1.1 and 13.1.2). The zero Condition always holds.
type Condition struct {
	// Match lists the accepted versions: if Matches is set, the entry must have one of them. If MatchAny is
	// set, any live entry is accepted.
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
	// Since is used only with Tombstones. It is a time, in Unix milliseconds, from before the caller read the
	// versions in Match. If it is set, a key with no entry matches any version, because the tombstone that the
	// caller saw may have been purged.
	//
	// If tombstones newer than Since may have been purged too, a later write could go unnoticed. The
	// coordinator then fails the condition, and a Get returns a tombstone whose version belongs to no write.
	Since int64
}

// Holds reports whether e satisfies the condition. Expiry is evaluated at now, in Unix milliseconds. Pass the
// zero Entry for a key that has no entry.
func (c *Condition) Holds(e *Entry, now int64) bool {
	live := !e.Version.IsZero() && e.Live(now)
	needsListedVersion := c.Matches && !c.MatchAny
	hasVersion := live || c.Tombstones
	switch {
	case c.MatchAny && !live:
		return false
	case c.Tombstones && !e.Version.Written() && e.Version.Time < Reading(c.Since):
		return true
	case needsListedVersion && (!hasVersion || !slices.Contains(c.Match, e.Version)):
		return false
	case c.NoneMatchAny && live:
		return false
	}
	return !live || !slices.Contains(c.NoneMatch, e.Version)
}
