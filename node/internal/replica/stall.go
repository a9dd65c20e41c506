package replica

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/stack"
	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/kv"
)

// A store can stall if its disk or its server hangs. The node stays useful by relying on the other replicas:
//
//  1. The local store is only one vote, so a coordinator waits just briefly for it. Calls to the store run on a
//     separate goroutine, which the coordinator can abandon.
//  2. The clock saves its upper bound every second. If a save takes longer than Silence, the store counts as
//     stalled until a save completes. Meanwhile the node is not ready, coordinates no writes for other nodes,
//     and rejects replica writes immediately.
//  3. Replica calls from other nodes run on their connection's goroutine, because a goroutine per call would be
//     too slow. If a stalled store blocks such a call, the connection is closed; see peer.ServerConfig.Hangs.

// Patience is how long a coordinator waits for its local store if other replicas can form the quorum.
const Patience = 100 * time.Millisecond

// Silence is how long a node may stay silent during a request before another coordinator is chosen. A busy node
// sends heartbeats more often than that. It is also how long a metadata save may take before the store counts
// as stalled.
const Silence = 2 * time.Second

// StallDetector detects an unresponsive store by timing its metadata saves.
type StallDetector struct {
	MayStall   bool            // whether calls to the store can block
	back       func()          // called when the store responds after a delay
	background *sync.WaitGroup // tracks the goroutines that Await starts

	made  time.Time
	cause atomic.Pointer[error] // why the store has rejected the last save; nil if it has not
	// silentSince is when the store's saves began to hang or fail, in nanoseconds since made. Each save sets it
	// if it is 0, and resets it once the store has responded.
	silentSince atomic.Int64

	recent recentSaves
}

// NewStallDetector returns a detector for store. The function back is called when the store responds after a
// delay. Goroutines started by [StallDetector.Await] are added to background.
func NewStallDetector(store kv.Store, back func(), background *sync.WaitGroup) *StallDetector {
	n, ok := store.(kv.NonBlocker)
	return &StallDetector{MayStall: !ok || !n.NonBlocking(), back: back, background: background, made: time.Now()}
}

// Metadata returns the store's metadata, wrapped so that the detector times each save. It returns nil if the
// store has no metadata.
func (d *StallDetector) Metadata(store kv.Store) kv.Metadata {
	meta, _ := store.(kv.Metadata)
	if meta == nil || !d.MayStall {
		return meta
	}
	return probe{meta, d}
}

// probe is metadata whose saves the detector watches.
type probe struct {
	kv.Metadata
	d *StallDetector
}

// SaveMeta implements [kv.Metadata].
func (p probe) SaveMeta(ctx context.Context, name string, data []byte) error {
	d := p.d
	began := time.Now()
	d.silentSince.CompareAndSwap(0, int64(time.Since(d.made)))
	err := p.Metadata.SaveMeta(ctx, name, data)
	if errors.Is(err, kv.ErrUnavailable) {
		d.cause.Store(&err)
	}
	gaveUp := err != nil && ctx.Err() != nil
	if errors.Is(err, kv.ErrUnavailable) || gaveUp {
		return err // These errors do not show that the store is responding.
	}
	if d.Silent() > Patience {
		d.back()
	}
	d.silentSince.Store(0)
	d.recent.add(began)
	d.cause.Store(nil)
	return err
}

// Silent returns how long metadata saves have been pending or failing, or 0 if they are not.
func (d *StallDetector) Silent() time.Duration {
	since := d.silentSince.Load()
	if since == 0 {
		return 0
	}
	return time.Since(d.made) - time.Duration(since)
}

// Stalled returns an error if the store has been unresponsive for at least [Silence]. The error wraps
// kv.ErrUnavailable and states the duration.
func (d *StallDetector) Stalled() error {
	silent := d.Silent()
	if silent < Silence {
		return nil
	}
	if cause := d.cause.Load(); cause != nil { // Not wrapped, or its timeout would look like the caller's.
		return fmt.Errorf("%w for %s: %s", kv.ErrUnavailable, silent.Truncate(time.Second),
			strings.Replace((*cause).Error(), kv.ErrUnavailable.Error()+": ", "", 1))
	}
	return fmt.Errorf("%w: it has not answered for %s", kv.ErrUnavailable, silent.Truncate(time.Second))
}

// remainingPatience returns how much longer a coordinator waits for its local store once it no longer needs
// that vote.
func (d *StallDetector) remainingPatience() time.Duration {
	return max(time.Millisecond, Patience-d.Silent())
}

// errSlow means that a coordinator stopped waiting for its local store.
var errSlow = fmt.Errorf("%w: it is responding slowly", kv.ErrUnavailable)

// closed is a closed channel. Passing it to Await says that the local store's answer is optional.
var closed = func() chan struct{} { c := make(chan struct{}); close(c); return c }()

// Await runs do, which uses the store, on a new goroutine, and waits for it. It gives up and returns an error
// if ctx is done, if the store is stalled, if a read under ctx has waited too long for one replica, or at most
// [Patience] after enough is closed. enough may be nil. After an error, do may still be running, so the caller
// must not touch the data that it uses.
//
// If the store never blocks, Await calls do directly and returns nil.
func (d *StallDetector) Await(ctx context.Context, enough <-chan struct{}, do func()) error {
	if !d.MayStall {
		do()
		return nil
	}
	done := make(chan struct{})
	d.background.Go(func() {
		defer close(done)
		stack.GrowForStore()
		do()
	})
	timer := time.NewTimer(Patience)
	defer timer.Stop()
	read := timelimit.PatienceOf(ctx)
	for last := false; ; {
		select {
		case <-done:
			return nil
		case <-enough:
			enough = nil
			last = true
			timer.Reset(d.remainingPatience())
			continue
		case <-timer.C:
		}
		err := d.Stalled()
		switch {
		case err != nil:
			return err
		case last:
			return errSlow
		case ctx.Err() != nil:
			return fmt.Errorf("wait for the store: %w", ctx.Err())
		case read.Spend(Patience):
			return timelimit.ErrOverdue
		}
		timer.Reset(Patience)
	}
}
