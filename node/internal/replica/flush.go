package replica

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/invariant"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/census"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/ring"
)

// A flush is one tombstone for a whole database, with the version {Time: flush time}. A replica
// behaves as if it had applied that tombstone to every possible key: it returns it in place of an
// older or missing entry, and ignores older writes. So any quorum outvotes a replica that missed the
// flush, and older entries can be purged without coordination. Flush times are kept forever.

// FlushTimes holds when each database was last flushed, as in kv.Version.Time, or 0.
type FlushTimes [namespace.Databases]uint64

// Merge sets each database's flush time to the later of its values in f and other.
func (f *FlushTimes) Merge(other []uint64) {
	for db := range min(len(f), len(other)) {
		f[db] = max(f[db], other[db])
	}
}

// tombstone returns the version of the flush that covers a stored key, or zero. f may be nil.
func (f *FlushTimes) tombstone(key []byte) kv.Version {
	if db := namespace.Of(key); f != nil && db != namespace.Internal {
		return kv.Version{Time: f[db]}
	}
	return kv.Version{}
}

// Covers reports whether a version of a stored key was flushed. f may be nil.
func (f *FlushTimes) Covers(key []byte, v kv.Version) bool {
	flush := f.tombstone(key)
	return !flush.IsZero() && v.Compare(flush) <= 0
}

const (
	flushesName = "flushes" // in the store's metadata
	flushesWhat = "the flush times"
	// maxFlushAhead is how far a flush time may be ahead of this node's wall clock. It allows for a restarted
	// node, whose HLC runs ahead.
	maxFlushAhead = 6 * time.Second
	// purgePatience is how long a flush waits for its purge, so that a full store has space again.
	purgePatience = time.Second
)

type flushRecord struct {
	Times  FlushTimes `json:"times"`
	Purged bool       `json:"purged,omitempty"`
}

// flushes holds a replica's flush times, and tracks the purging of flushed entries.
type flushes struct {
	meta  kv.Metadata // nil if the store has none
	hlc   *kv.Clock
	times atomic.Pointer[FlushTimes] // nil before the first flush
	wake  chan struct{}              // wakes PurgeFlushed
	pause pause
	// leftover says that a scan has met a flushed entry since the last purge. Release 0.6.0 could leave one behind, and
	// so can a store's server that performs a write after it has timed out.
	leftover atomic.Bool

	saving chan struct{} // held while times is saved and replaced; guards purged and unpurged
	purged chan struct{} // closed and reset to nil when no flushed entry is left
	// unpurged has the times of the flushes whose purge is not complete.
	unpurged FlushTimes
}

// lock acquires f.saving. That is a channel because it is held across I/O, and waiting for a mutex would stop a
// simulation's clock.
func (f *flushes) lock() (unlock func()) {
	f.saving <- struct{}{}
	return func() { <-f.saving }
}

// loadFlushes restores the flush times. A store without a ring may join another cluster, where they
// would delete the wrong keys, so it completes its purge and forgets them.
func (r *Replica) loadFlushes(ctx context.Context, cfg *Config) error {
	f := r.flushes
	f.meta = cfg.Meta
	f.hlc = cfg.HLC
	f.wake = make(chan struct{}, 1)
	f.saving = make(chan struct{}, 1)
	scanner, ok := r.store.(kv.Scanner)
	if ok {
		r.census = census.New(scanner, r.partitions, r.flushed)
	}
	if f.meta == nil {
		return nil
	}
	var saved flushRecord
	if _, err := kv.LoadJSON(ctx, f.meta, flushesName, flushesWhat, &saved); err != nil || saved.Times == (FlushTimes{}) {
		return err
	}
	if r.keeper.State() == nil {
		if err := r.purgeFlushed(ctx, &saved.Times); err != nil {
			return err
		}
		return kv.SaveJSON(ctx, f.meta, flushesName, flushesWhat, flushRecord{})
	}
	f.publish(&saved)
	for db, at := range saved.Times {
		if at != 0 && !saved.Purged && r.census != nil {
			r.census.Unpurged(namespace.ID(db))
		}
	}
	return nil
}

func (f *flushes) publish(record *flushRecord) {
	if invariant.Enabled {
		f.checkChange(&record.Times)
	}
	f.hlc.Begin(kv.Version{Time: slices.Max(record.Times[:])}.Wall().UnixMilli())
	old := f.times.Swap(&record.Times)
	for db, at := range record.Times {
		if isNew := old == nil || at != old[db]; isNew && !record.Purged {
			f.unpurged[db] = at
		}
	}
	if !record.Purged && f.purged == nil {
		f.purged = make(chan struct{})
	}
}

// CarryFlushes saves flush times in a store that may have lost its metadata.
func CarryFlushes(ctx context.Context, meta kv.Metadata, times FlushTimes) error {
	if times != (FlushTimes{}) {
		return kv.SaveJSON(ctx, meta, flushesName, flushesWhat, flushRecord{Times: times})
	}
	return nil
}

// FlushTimes returns the flushes that this replica knows of.
func (r *Replica) FlushTimes() FlushTimes {
	if times := r.flushes.times.Load(); times != nil {
		return *times
	}
	return FlushTimes{}
}

func (r *Replica) flushed(key []byte, v kv.Version) bool {
	return r.flushes.times.Load().Covers(key, v)
}

// MaskFlushed replaces the result of a store's Get with the tombstone of a flush, if that is newer.
func (r *Replica) MaskFlushed(key []byte, e *kv.Entry, err *error) {
	if times := r.flushes.times.Load(); times != nil && times.Covers(key, e.Version) && (*err == nil || errors.Is(*err, kv.ErrNotFound)) {
		*e = kv.Entry{Key: key, Version: times.tombstone(key), Deleted: true}
		*err = nil
		if r.Floor(key).Time >= e.Version.Time { // a later write may have been evicted, so the floor must be reported
			*e = kv.Entry{}
			*err = kv.ErrNotFound
		}
	}
}

// CheckFlushTime returns peer.ErrClock for a time that would also delete future writes.
func (r *Replica) CheckFlushTime(at uint64) error {
	now := r.flushes.hlc.Now()
	if at <= kv.Reading(now+maxFlushAhead.Milliseconds()) {
		return nil
	}
	ahead := kv.Version{Time: at}.Wall().Sub(time.UnixMilli(now)).Round(time.Second)
	return fmt.Errorf("%w: the cluster has timestamps %v ahead of the clock of %s, because a clock is wrong or was set back; "+
		"synchronize the clocks and flush again after that time, or delete the keys as a range (see `thunderdb delete --help`)",
		peer.ErrClock, ahead, r.name)
}

// adoptFlushes saves and applies flushes. If any is new, it returns a channel that is closed after
// their purge.
func (r *Replica) adoptFlushes(ctx context.Context, times FlushTimes) (purged <-chan struct{}, err error) {
	f := r.flushes
	if times == (FlushTimes{}) {
		return nil, nil
	}
	defer f.lock()()
	old := r.FlushTimes()
	times.Merge(old[:])
	if times == old {
		return nil, nil
	}
	record := &flushRecord{Times: times}
	if err = r.CheckFlushTime(slices.Max(times[:])); err == nil && f.meta != nil {
		err = kv.SaveJSON(ctx, f.meta, flushesName, flushesWhat, record)
	}
	if err != nil {
		return nil, err
	}
	f.publish(record)
	for db := range times {
		if times[db] != old[db] && r.census != nil {
			r.census.Flushed(namespace.ID(db))
		}
	}
	select {
	case f.wake <- struct{}{}:
	default:
	}
	return f.purged, nil
}

// These are the two phases of flushing a database.
const (
	PrepareFlushQuestion peer.Question[FlushRequest, FlushAnswer] = "prepareflush"
	FlushQuestion        peer.Question[FlushRequest, FlushAnswer] = "flush"
)

// FlushRequest is the request for either phase of a flush. Passing the zero value to [Replica.Flush] only fetches
// the replica's flush times.
type FlushRequest struct {
	ID    uint64     `json:"id"` // identifies the flush attempt
	Ring  uint64     `json:"ring"`
	Times FlushTimes `json:"times"`
	// Database is the only database that is flushed. If it is nil, any may be.
	Database *uint8 `json:"database,omitempty"`
}

// FlushAnswer is the reply to a FlushRequest.
type FlushAnswer struct {
	Times FlushTimes `json:"times"`
	// Clock is an upper bound on the timestamps of the values that the flush must delete, and of the replica's promises.
	Clock uint64 `json:"clock"`
	// Paused is true if the pause that [Replica.PrepareFlush] started was still in effect when the replica applied
	// the flush times.
	Paused bool `json:"paused,omitempty"`
}

// Flush applies flush times and ends the pause of PrepareFlush.
func (r *Replica) Flush(ctx context.Context, req FlushRequest) (FlushAnswer, error) {
	if req.ID == 0 {
		return FlushAnswer{Times: r.FlushTimes()}, nil
	}
	purged, err := r.adoptFlushes(ctx, req.Times)
	paused := r.flushes.pause.end(req.ID)
	if err != nil {
		return FlushAnswer{}, err
	}
	// Check the ring after saving the flush, so that a new replica that fences this one later will fetch the
	// flush.
	if s := r.keeper.State(); s != nil && s.RefusesWrite(req.Ring) {
		return FlushAnswer{}, Stale(r.name, s)
	}
	if purged != nil {
		select {
		case <-purged:
		case <-time.After(purgePatience):
		case <-ctx.Done():
		}
	}
	return FlushAnswer{Times: r.FlushTimes(), Paused: paused}, nil
}

// FetchFlushes applies the flushes that another member knows of.
func (r *Replica) FetchFlushes(ctx context.Context, peers *peer.Directory, m *ring.Member) error {
	other, err := peers.To(m)
	if err != nil {
		return err
	}
	answer, err := FlushQuestion.Ask(ctx, other, FlushRequest{})
	if err != nil {
		return fmt.Errorf("fetch the flush times of %s: %w", m.Name, err)
	}
	return r.TakeFlushes(ctx, answer.Times)
}

// TakeFlushes applies flushes that another replica has reported.
func (r *Replica) TakeFlushes(ctx context.Context, times FlushTimes) error {
	_, err := r.adoptFlushes(ctx, times)
	return err
}
