// Package derived is the contract for records that a store derives from its entries, so that a node does not have to
// scan them. [Summaries] has the digest and the counts of each partition. An [Index] finds recent entries and
// tombstones. [Abilities] is how a node reaches them, and the rest of what the disk store offers.
package derived

import (
	"context"
	"errors"

	"github.com/thunderdb/thunderdb/kv"
)

// ErrNotBuilt is returned for a partition whose summary is not built.
var ErrNotBuilt = errors.New("the summary of the partition is not built")

// Summaries is the summaries of a store. Its methods are safe for concurrent use.
type Summaries interface {
	// Summary does not wait for the disk. It includes every write that has returned or was reported to
	// [kv.Observer.End], and none that still waits for its sync. It does not check the damage.Gate.
	Summary(partition int) (s Summary, built bool)
	// Build builds a partition's summary now, unless it is built. Writes do not disturb it, and it continues if ctx
	// ends. It fails if the partition is damaged, or if the store cannot write.
	Build(ctx context.Context, partition int) error
	// Verify scans a partition now, and corrects its summary. That also lowers LatestEnded.
	Verify(ctx context.Context, partition int) error
	// Timed visits the timed entries of a partition in key order, as [kv.Scanner] does; see [Head.Timed]. It reads
	// no other entries. It may return ErrNotBuilt.
	Timed(ctx context.Context, partition int, visit func(*kv.Entry) bool) error
	// Expiring visits the keys that are not tombstones and whose expiry is at most until, earliest first, until visit
	// returns false. It needs no summary. Shortly after damage it may fail, or visit a key whose entry has changed.
	Expiring(ctx context.Context, until int64, visit func(key []byte, expires int64) bool) error
}

// SummarySource is a store that offers its summaries directly.
type SummarySource interface{ Summaries() Summaries }

// SummariesOf returns the summaries of a store, or nil if it keeps none.
func SummariesOf(store kv.Store) Summaries { return AbilitiesOf(store).Summaries }
