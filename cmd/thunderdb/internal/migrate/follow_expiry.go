package migrate

import (
	"context"
	"fmt"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/collection"
)

// Only the source may expire a key, because a command that extends its life may still be on its way. So:
//
//   - An expiry that is near is held: it is stored with heldShift added. Those of hash fields always are.
//   - A periodic sweep holds the expiries that have come near, and records until when no key can expire.
//   - When the import stops, it releases all held expiries.
const (
	// Held times are between these Unix milliseconds, in the years 3554 to 3687.
	heldShift int64 = 50_000_000_000_000
	heldEnd   int64 = heldShift + 4_200_000_000_000

	minLead       = 5 * time.Minute
	sweepInterval = time.Minute
	// leadSweeps is the least lead, as a multiple of the time that a sweep takes.
	leadSweeps = 8
	// sweepSlack allows for writes that are in flight during a sweep, and for maxClockSkew.
	sweepSlack   = 90 * time.Second
	maxClockSkew = 30 * time.Second
)

func isHeld(at int64) bool { return at > heldShift && at < heldEnd }

// holdBefore returns the time to store for an expiry, which is 0 for none.
func holdBefore(at, horizon int64) int64 {
	switch {
	case isHeld(at): // A real time in that range must not be released.
		return heldEnd
	case at > 0 && at < horizon:
		return at + heldShift
	}
	return at
}

func hold(at int64) int64 { return holdBefore(at, heldEnd-heldShift) }

func holdField(e collection.Element) collection.Element {
	e.Expires = hold(e.Expires)
	return e
}

// released returns the expiry that a stored time stands for.
func released(at int64) int64 {
	if isHeld(at) {
		return at - heldShift
	}
	return at
}

// storedExpiry is holdBefore for a key that is about to be written.
func (t *target) storedExpiry(k key, at, horizon int64) int64 {
	stored := holdBefore(at, horizon)
	if isHeld(stored) {
		t.held.add(k, at)
	}
	return stored
}

func (t *target) leadTime() time.Duration { return max(minLead, time.Duration(t.lead.Load())) }

// horizon returns the time before which expiries are held.
func (t *target) horizon() int64 { return time.Now().Add(t.leadTime()).UnixMilli() }

// markSafe returns the op to commit once all expiries before the present horizon are held.
func (t *target) markSafe() op {
	return setState(fieldSafeUntil, itoa(time.Now().Add(t.leadTime()-sweepSlack).Unix()))
}

func (t *target) checkClock(ctx context.Context) error {
	earliest := time.Now().Add(-maxClockSkew)
	var seconds int64
	if err := t.read(ctx, call(0, "EVAL_RO", "return tonumber(redis.call('TIME')[1])", "0"), &seconds); err != nil {
		return err
	}
	if clock := time.Unix(seconds, 0); clock.Before(earliest) || time.Until(clock) > maxClockSkew {
		return fmt.Errorf("the clocks of this machine and the cluster differ by %v; synchronize them", time.Until(clock).Abs().Round(time.Second))
	}
	return nil
}

// keepHolding sweeps until ctx is done.
func (t *target) keepHolding(ctx context.Context, manifests []*manifest) error {
	for {
		if err := t.sweep(ctx, manifests); err != nil {
			return err
		}
		if !sleep.For(ctx, sweepInterval) {
			return context.Cause(ctx)
		}
	}
}

func (t *target) sweep(ctx context.Context, manifests []*manifest) error {
	began := time.Now()
	defer func() { t.lead.Store(int64(max(t.leadTime(), leadSweeps*time.Since(began)))) }()
	t.held.forgetBefore(began.UnixMilli())
	safe := t.markSafe()
	horizon := t.horizon()
	near := map[key]int64{}
	err := t.listAll(ctx, func(db int, keys []client.KeyInfo) error {
		for _, k := range keys {
			if k.Expires != nil && k.Expires.UnixMilli() < horizon {
				near[key{db, k.RawKey()}] = k.Expires.UnixMilli()
			}
		}
		if len(near) < maxRemembered {
			return nil
		}
		return t.holdRecorded(ctx, near, manifests)
	})
	if err != nil {
		return err
	}
	if err := t.holdRecorded(ctx, near, manifests); err != nil {
		return err
	}
	_, err = t.commit(ctx, batch{ops: []op{safe}, guarded: true})
	return err
}

// holdRecorded holds the expiries of those keys that came from the source, and empties the map.
func (t *target) holdRecorded(ctx context.Context, keys map[key]int64, manifests []*manifest) error {
	var ops []op
	for _, m := range manifests {
		if len(keys) == 0 {
			break
		}
		err := m.scan(ctx, func(k key) {
			if at, near := keys[k]; near {
				t.held.add(k, at)
				delete(keys, k)
				ops = append(ops, call(k.db, "hold", k.name))
			}
		})
		if err != nil {
			return err
		}
	}
	clear(keys)
	return t.do(ctx, ops...)
}
