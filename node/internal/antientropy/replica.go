package antientropy

import (
	"context"

	"golang.org/x/time/rate"

	"github.com/thunderdb/thunderdb/kv"
)

// Replica is one side of an exchange: this node's store or a peer's. An exchange calls one method at a time,
// but several exchanges may use a replica concurrently. Methods must return within a bounded time, on their own
// or when ctx is done. The caller owns the returned data.
type Replica interface {
	// Name identifies the replica in error messages.
	Name() string

	// Digests returns the digests of up to 512 partitions, in the order given. Each must reflect every write
	// that was acknowledged before the call. An unavailable digest is returned as Unknown, and is not an error.
	Digests(ctx context.Context, partitions []int) ([]Digest, error)

	// List returns a page of a partition's entries with keys >= from, sorted by key. next is the key at which
	// to resume, or nil at the end. The replica chooses the page size, and a page may be empty. Values and
	// content types are omitted unless values is true.
	List(ctx context.Context, partition int, from []byte, values bool) (entries []kv.Entry, next []byte, err error)

	// Get returns an entry and an error for each key. To limit the size of the response, it may answer only the
	// first keys, but at least one; the two slices always have the same length. A missing key yields
	// kv.ErrNotFound. If the replica is unreachable, every key gets that error.
	Get(ctx context.Context, keys [][]byte) ([]kv.Entry, []error)

	// Apply stores entries by the rules of kv.Store, and returns the version that each key has afterward. An
	// entry that a Paxos promise forbids is skipped without affecting the others. Its key's version is then
	// older or zero, and the error is nil or kv.ErrConflict. After any other error, any subset of the entries
	// may have been applied.
	Apply(ctx context.Context, entries []kv.Entry) ([]kv.Version, error)
}

// Options configures an exchange. The zero value imposes no limits.
type Options struct {
	// Limit, if not nil, limits the bytes listed and fetched per second. Concurrent exchanges may share it.
	Limit *rate.Limiter
	// Progress, if not nil, is called after each batch with the number of bytes and entries that the
	// destination has stored.
	Progress func(bytes, entries int)
	// Now returns the current time in Unix milliseconds. An expired value is not copied to a replica that has
	// already turned it into a tombstone. If Now is nil, no value counts as expired.
	Now func() int64
}

// lacks reports whether a replica that stores held should be sent other, another replica's entry for the same
// key.
func (o *Options) lacks(held, other *kv.Entry) bool {
	given := held.Version == other.Version && o.Now != nil && !other.Live(o.Now())
	return other.Supersedes(held) && !given
}

// wait blocks until the rate limit allows n more bytes. It fails if ctx is done, or would expire first.
func (o *Options) wait(ctx context.Context, n int) error {
	if o.Limit == nil || o.Limit.Limit() == rate.Inf {
		return ctx.Err()
	}
	for n > 0 {
		part := min(n, max(o.Limit.Burst(), 1)) // WaitN rejects requests above the burst size.
		if err := o.Limit.WaitN(ctx, part); err != nil {
			return err
		}
		n -= part
	}
	return nil
}

// Moved is the result of an exchange.
type Moved struct {
	// Entries and Bytes count the data that was copied and stored.
	Entries int
	Bytes   int64
	// Done lists the completed partitions: the destination has every entry that the source had when the
	// exchange began, or a newer version. Any other partition failed or was only partly copied, and a later
	// exchange copies the remainder.
	Done []int
	// Changed lists the partitions in which an entry was stored or rejected.
	Changed []int
	// Refused lists the keys of entries that a replica rejected because it has promised not to accept versions
	// that old. Their partitions are not in Done.
	Refused [][]byte
}

// entryOverhead is the approximate encoded size of an entry in bytes, excluding its key and value.
const entryOverhead = 40

func sizeOf(e *kv.Entry) int {
	return len(e.Key) + len(e.Value) + len(e.ContentType) + entryOverhead
}
