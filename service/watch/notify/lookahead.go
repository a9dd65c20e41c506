package notify

import (
	"bytes"
	"cmp"
	"context"
	"errors"

	"github.com/thunderdb/thunderdb/kv"
)

// A store with summaries has an index of expiries. Shortly before a partition is due for a scan, the reaper sets the
// next timers from that index, and postpones the scan. The index lacks the keys that the store has already turned
// into tombstones, so a reaper that has fallen behind still scans.

const (
	// In milliseconds:
	lookEvery = 1000
	lookLead  = 10_000 // before a scan is due
	lookSpan  = 30_000 // of the timers that are set

	// lookKeys bounds the keys that are read from the index at once. Their timers take about half of maxTimerBytes.
	lookKeys = 32_000
)

// lookahead is the reaper's state for the index.
type lookahead struct {
	at, since int64        // They are the time and Bus.since of the last look.
	late      map[int]bool // These partitions have become due, so only a scan finds all their keys.
}

// lookAhead postpones the scans that are due soon, as far as the index allows.
func (r *reaper) lookAhead(ctx context.Context) {
	now := r.now()
	since := r.since.Load()
	recent := since == r.look.since && now >= r.look.at && now < r.look.at+lookEvery
	if r.Summaries == nil || recent {
		return
	}
	r.look.at = now
	r.look.since = since
	scans := r.timers.TakeScanTimes(now + lookLead)
	for p, due := range scans {
		isDue := due != 0 && due <= now
		if r.look.late[p] || isDue {
			r.timers.Rescan(due, p)
			delete(scans, p)
		}
	}
	if len(scans) == 0 {
		return
	}
	keys, until, err := r.expiring(ctx, scans, now+lookSpan)
	for p, due := range scans {
		if err == nil && r.setTimers(ctx, p, keys[p], max(due, since)) {
			due = max(due, until)
		}
		r.timers.Rescan(due, p) // After an error, the scan reports it.
	}
}

// expiring returns, by partition, the keys that may lack their timers. It has all that expire before until, which is at most limit.
func (r *reaper) expiring(ctx context.Context, scans map[int]int64, limit int64) (keys map[int][]kv.Entry, until int64, err error) {
	keys = map[int][]kv.Entry{}
	until = limit
	partitions := r.node.Partitions()
	read := 0
	size := 0
	err = r.Summaries.Expiring(ctx, limit, func(key []byte, expires int64) bool {
		if read == lookKeys || size > maxTimerBytes/2 {
			until = expires
			return false
		}
		read++
		p := kv.Partition(key, partitions)
		if due, wanted := scans[p]; wanted && expires >= due {
			keys[p] = append(keys[p], kv.Entry{Key: bytes.Clone(key), Expires: expires})
			size += len(key)
		}
		return true
	})
	return keys, until, err
}

// setTimers sets the timers of a partition's claims, and of its keys from the index. It fails if a key that expires
// from a time on may have left the index.
func (r *reaper) setTimers(ctx context.Context, partition int, keys []kv.Entry, from int64) (ok bool) {
	s, built := r.Summaries.Summary(partition)
	if !built || s.LatestEnded >= from {
		return false
	}
	for _, e := range keys {
		if s.Timed > s.Claims { // Only its value shows whether a hash expires with its last field.
			stored, err := r.node.Peek(ctx, e.Key)
			if err != nil && !errors.Is(err, kv.ErrNotFound) {
				return false
			}
			stored.Key = e.Key
			e = stored
		}
		r.consider(ctx, &e, 0)
	}
	var err error
	if s.Claims > 0 { // The expiry of a claimed key is not in the index.
		err = r.Summaries.Timed(ctx, partition, func(e *kv.Entry) bool { return r.consider(ctx, e, 0) })
	}
	return cmp.Or(err, ctx.Err()) == nil
}
