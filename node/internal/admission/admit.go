// Package admission decides whether a replica may store an entry, and names what became of the entry.
//
// [Admit] is the rule. It does no I/O and reads no clock. The first of these that applies stops an entry:
//
//  1. A promise stops every older entry of its key.
//  2. A flush stops every entry up to its time.
//  3. A GC threshold stops an older entry, which may have been deleted and purged before it arrived.
//  4. A promise floor stops an older entry, because the replica may have promised its key.
//
// Rules 3 and 4 have exceptions for some purposes, and let an entry pass that cannot change the store. The store has
// the last word, because it must decide atomically with the write: it keeps a newer entry, rejects an entry below its
// eviction floor, and fails in a damaged partition.
//
// The peer protocol has no field for an outcome, and expresses it by special versions; see wire.go.
package admission

import "github.com/thunderdb/thunderdb/kv"

// Purpose is a set of facts about why an entry is offered. Without any, it is a [Repair].
type Purpose uint8

// Repair is the purpose of a copy of another replica's entry.
const Repair Purpose = 0

const (
	// Write marks a client's write. Unlike a copied tombstone, a delayed delete may have lost to a write that has
	// been purged since.
	Write Purpose = 1 << iota
	// Chosen marks an entry that every prepare round has seen, or seen replaced. It passes the promise floor.
	Chosen
	// Transfer marks an entry that arrives with its whole partition. It passes the GC threshold.
	Transfer
	// Recovered marks an entry that may be the last copy. It passes the promise floor and the GC threshold.
	Recovered
)

func (p Purpose) hasAny(of Purpose) bool { return p&of != 0 }

// IgnoresThreshold reports whether every entry with this purpose passes the GC threshold.
func (p Purpose) IgnoresThreshold() bool { return p.hasAny(Transfer | Recovered) }

// Bounds are a replica's limits for one key. Times are as in kv.Version.Time, and zero stops nothing.
type Bounds struct {
	// Promise is the ballot that was promised for the key.
	Promise kv.Version
	// Flush is the time of the last flush of the key's database.
	Flush uint64
	// Floor is the promise floor of the key's partition.
	Floor uint64
	// Threshold is the GC threshold of the key's partition.
	Threshold uint64
	// Mark is the active mark of the key's partition.
	Mark uint64
}

// Held is what a replica holds of a key. The zero value means that the store has not been read.
type Held struct {
	State State
	// Version is that of the entry or the flush. For an Absent key it is the eviction floor, or zero.
	Version kv.Version
}

// State is the kind of a [Held].
type State uint8

const (
	// Unread means that the store has not been read.
	Unread State = iota
	// Unreadable means that the read has failed, as in a damaged partition.
	Unreadable
	// Absent means that the key has no entry.
	Absent
	// Cleared means that the key has not been written since its database was flushed.
	Cleared
	// Dead means that the key has a tombstone or an expired value.
	Dead
	// Live means that the key has a value.
	Live
)

// outranks reports whether the store would keep its version if it were given e.
func (h Held) outranks(e *kv.Entry) bool { return h.Version.Compare(e.Version) >= 0 }

// Admit decides whether an entry is passed to the store. It returns Admitted, or the reason why not.
//
// Most entries can be decided without reading the store. For the others it returns NeedsRead if held is Unread.
func Admit(e *kv.Entry, held Held, b *Bounds, p Purpose) Outcome {
	if e.Version.Compare(b.Promise) < 0 {
		return Promised
	}
	if b.Flush != 0 && e.Version.Compare(kv.Version{Time: b.Flush}) <= 0 {
		return Flushed
	}
	late := e.Version.Time < b.Threshold && !p.IgnoresThreshold()
	floored := e.Version.Time < b.Floor && !p.hasAny(Chosen|Recovered)
	if !late && !floored {
		return Admitted
	}
	isMissing := held.State == Absent || held.State == Cleared
	switch {
	case held.State == Unread:
		return NeedsRead
	case held.State == Unreadable:
		return Failed
	case held.outranks(e): // The store reports what it holds.
		return Admitted
	case late && isMissing && isDeadCopy(e, p, b.Mark):
		return Collected
	case late:
		return BelowThreshold
	}
	return BelowFloor
}

// isDeadCopy reports whether e is the copy of an entry that was deleted or had expired before a time.
func isDeadCopy(e *kv.Entry, p Purpose, before uint64) bool {
	return !p.hasAny(Write) && e.Version.Time < before && !e.Live(kv.Version{Time: before}.Wall().UnixMilli())
}
