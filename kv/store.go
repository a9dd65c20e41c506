package kv

import (
	"context"
	"errors"
	"fmt"
)

// Errors that stores return. A store may wrap them to add details, so match them with errors.Is.
var (
	// ErrNotFound is returned by Get if the store has no entry for the key, not even a tombstone.
	ErrNotFound = errors.New("key not found")
	// ErrFull is returned by Apply if there is no space for an entry. Reads, deletes and purges must still
	// work in a full store.
	ErrFull = errors.New("store full")
	// ErrTooLarge is returned by Apply if an entry exceeds one of the store's own size limits.
	ErrTooLarge = errors.New("entry too large for the store")
	// ErrNoScan is returned by operations that need a [Scanner] if the store does not implement it.
	ErrNoScan = errors.New("the store cannot list its keys")
	// ErrClosed is returned by every method of a store after Close.
	ErrClosed = errors.New("store closed")
	// ErrUnavailable is returned while the store's server or disk is failing. A write that returns it may or
	// may not have been applied. It does not imply that the key is absent.
	ErrUnavailable = errors.New("store unavailable")
	// ErrLost is returned by every method of a [LossNotifier], except Close, once the store has lost data. It
	// wraps ErrUnavailable.
	ErrLost = fmt.Errorf("%w: it has lost data", ErrUnavailable)
	// ErrCorrupt is returned if the store reads data that it cannot have written, such as a malformed entry.
	ErrCorrupt = errors.New("store corrupt")
)

// Store holds a node's entries, one per key. Every method must be safe for concurrent use.
//
// A store does not filter out expired entries or tombstones. It returns entries as they were applied, and the
// caller checks them with [Entry.Live].
//
// A store offers further capabilities by implementing other interfaces of this package, such as [Scanner],
// [Purger] and [Metadata].
type Store interface {
	// Get returns the entry stored under key, or ErrNotFound if there is none. The entry's Value is appended
	// to dst[:0], so a large enough dst avoids an allocation. Its Key is the key argument, not a copy.
	Get(ctx context.Context, key, dst []byte) (Entry, error)

	// Apply considers the entries in order, and stores each one if its key has no entry or if it supersedes
	// the stored one (see [Entry.Supersedes]). The store must not retain the entries' byte slices.
	//
	// done is either nil or as long as entries. Apply sets done[i] to the versions stored under
	// entries[i].Key just before and after it considered that entry. Later entries with the same key do not
	// affect done[i].
	//
	// If Apply returns nil, all entries are as durable as the store guarantees (see [Durable]). After an
	// error, any subset of them may have been applied. done then reports the outcomes that are known, and is
	// zero for the other entries, including those that were not considered.
	Apply(ctx context.Context, entries []Entry, done []Applied) error

	// Close waits for calls in progress, and releases the store's resources.
	Close() error
}

// Applied reports the versions of a key before and after Apply considered one entry.
type Applied struct {
	// Held is the stored version after the entry was considered. It is the entry's own version if the entry
	// was stored or already present, and a newer one if the entry lost. It is zero if the entry was not
	// considered.
	Held Version
	// Was is the stored version just before the entry was considered, which may come from an earlier entry in
	// the same call. It is zero if the key had no entry, or if the entry was not considered. It equals Held
	// if nothing changed, or if a value replaced the tombstone left by its own expiry.
	//
	// The changes to a key therefore form a chain: each Was equals the Held of the previous change, or is
	// zero after a purge. The chain has a gap if a change was never reported, because its call failed or
	// because the store lost its server's reply and retried. The retry then reports the entry's own version
	// as both Was and Held.
	Was Version
}

// Ref identifies one version of a key.
type Ref struct {
	Key     []byte
	Version Version
}

// Purger is a Store that can remove entries without leaving tombstones.
type Purger interface {
	// Purge removes the entry of each refs[i].Key, whether a value or a tombstone, if its version is exactly
	// refs[i].Version. Nothing remains of it, so Apply would accept an older entry for the key afterward. A
	// key with another version or no entry is skipped without an error. Like a delete, Purge must work in a
	// full store. The store must not retain the refs' byte slices.
	//
	// purged is either nil or as long as refs. Purge sets purged[i] to whether it removed that entry.
	//
	// If Purge returns nil, the removals are as durable as the writes of Apply. After an error, any subset of
	// the entries may have been removed, and purged marks those that certainly were.
	Purge(ctx context.Context, refs []Ref, purged []bool) error
}

// Truncater is a Store that can remove all its entries at once. It is meant for stores that cannot
// list their entries.
type Truncater interface {
	// Truncate removes all of the node's entries, but keeps its metadata. No call that starts after Truncate
	// has returned nil sees a removed entry. An entry that is applied concurrently may or may not be removed.
	//
	// A Truncate that failed may still take effect at any time until another Truncate returns nil. It may
	// then also remove entries that were applied after the failure.
	Truncate(ctx context.Context) error
}

// Scanner is a Store that can list its entries. Key listings, exports, repair and rebalancing all need it.
type Scanner interface {
	// Scan calls visit for each entry of the partition whose key is >= from, in bytewise key order, until
	// visit returns false. A key that exists throughout the call is visited exactly once. A key that is added
	// or purged during the call may or may not be visited.
	//
	// The entry and its byte slices are valid only until visit returns. The store must hold no lock while it
	// calls visit, because visit may be slow and may call the store.
	Scan(ctx context.Context, partition int, from []byte, visit func(*Entry) bool) error
}

// Surveyor is a Scanner that can find its empty partitions more cheaply than by scanning each one. This helps
// a store for which every scan is a network round trip.
type Surveyor interface {
	// Occupied returns the given partitions that contain any entry, in their original order. A partition must
	// be included if one of its keys exists throughout the call. Keys that are added or purged during the
	// call may or may not count.
	Occupied(ctx context.Context, partitions []int) ([]int, error)
}

// Occupied returns the given partitions that may contain entries, in their original order. It can omit empty
// partitions only if s is a [Surveyor].
func Occupied(ctx context.Context, s Scanner, partitions []int) ([]int, error) {
	surveyor, ok := s.(Surveyor)
	if !ok || len(partitions) < 2 { // Scanning one partition costs no more than asking about it.
		return partitions, nil
	}
	return surveyor.Occupied(ctx, partitions)
}

// Stats is a snapshot of a store's entry counts and size.
type Stats struct {
	Keys     int64 // live keys
	Bytes    int64 // total size of the live keys and their values
	Entries  int64 // live keys, expired ones and tombstones
	Resident int64 // bytes of memory or disk used for all entries
}

// Counter is a Store that knows how much it holds without scanning.
type Counter interface {
	// Stats returns the counts as of now, in Unix milliseconds. An entry that has expired by then does not
	// count as live, even if Expire has not yet turned it into a tombstone. Expiry needs to be accurate only
	// to the second.
	Stats(now int64) Stats
}

// Bounded is a Store that knows its capacity and free space.
type Bounded interface {
	// Room returns the store's free space and capacity in bytes. free estimates how much can still be written
	// before values are rejected with ErrFull. total includes space that is shared with other users of the
	// same disk or server. Both are 0 if they are unknown.
	Room() (free, total int64)
}

// Expirer is a Store that can reclaim the space of expired entries. It replaces each with a tombstone that
// has the same version and expiry, but no value.
type Expirer interface {
	// Expire examines at most budget entries, resuming where the previous call stopped. It turns those that
	// have expired at now, in Unix milliseconds, into tombstones, and returns their number.
	Expire(ctx context.Context, now int64, budget int) (int, error)
}

// NonBlocker is a Store that can declare that it never waits for a disk or a server.
type NonBlocker interface {
	// NonBlocking reports whether all methods need only the CPU, and never wait for I/O. The result
	// must not change.
	NonBlocking() bool
}

// Durable is a Store whose entries may outlive its process.
type Durable interface {
	// Durable reports whether entries acknowledged by Apply survive both process crashes and machine crashes.
	// The result must not change.
	Durable() bool
}

// Evictor is a Store that may evict entries, as a cache does.
type Evictor interface {
	// Evicts reports whether the store may drop entries on its own. If so, a missing key may have had an
	// entry, even a newer one than other replicas hold. The result must not change.
	Evicts() bool
}

// LossNotifier is a Store that can lose acknowledged data while the node is running, for example because its
// server restarts empty. The store is unusable after such a loss, because the node has relied on that data. A
// store that evicts should not implement this interface, because nothing relies on it to keep its entries.
type LossNotifier interface {
	// Lost returns a channel that is closed once the store detects that entries or metadata are missing. From
	// then on, every method except Close returns ErrLost, and nothing more is stored.
	//
	// Any data left on the server is abandoned. If the server is reachable, the store deletes its metadata
	// there, so that the next store opened on that server gets a new identity.
	Lost() <-chan struct{}
}

// Metadata is a Store that also keeps a few small records about its node, such as the node's identity and the
// decisions that it has agreed to.
//
// The metadata must last exactly as long as the entries: a reopened store has both or neither. Only an
// [Evictor] may write the metadata back from memory after its server has lost both.
type Metadata interface {
	// LoadMeta returns the data last saved under name, or ErrNotFound if there is none. A name consists of
	// ASCII letters.
	LoadMeta(ctx context.Context, name string) ([]byte, error)

	// SaveMeta atomically replaces the data saved under name. If it returns nil, the data is as durable as
	// the store can make it, even if the store does not wait for that in Apply.
	//
	// The store's own size limit does not apply to metadata. SaveMeta returns ErrFull only if the underlying
	// disk or server has no space.
	SaveMeta(ctx context.Context, name string, data []byte) error
}

// BatchGetter is a Store that can read many keys in one call more cheaply than one at a time.
type BatchGetter interface {
	// GetBatch reads all keys, and sets found[i] and errs[i] to the results that Get would return for
	// keys[i]. The caller owns each returned value. found and errs are as long as keys.
	GetBatch(ctx context.Context, keys [][]byte, found []Entry, errs []error)
}
