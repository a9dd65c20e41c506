package replica

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/kv"
)

// A store may keep its callers waiting: its disk hangs, or its server does. The
// node is of use all the same, for there are other replicas:
//
//  1. A coordinator does without its own store after a moment: that is one vote
//     like the others. So what it wants of the store runs on a goroutine of its own,
//     which is left behind where it must be.
//  2. Every second something small is saved: the upper bound of the clock. When that has not
//     ended for a while, the store hangs. Then the node is not ready, coordinates no
//     writes for others, and refuses at once what it is to keep as a replica. When
//     it ends, the store is back.
//  3. What other nodes ask of a replica runs on the goroutine of their connection,
//     for one more for each call would cost much of the node's speed. A connection
//     that such a call blocks is closed when the store hangs: see
//     peer.ServerConfig.Hangs.

// Patience is for how long a coordinator waits for its own store when it could do
// without.
const Patience = 100 * time.Millisecond

// Silence is how long a node that something was asked of may say nothing before
// another one coordinates instead. One that is at work says so more often. It is
// also how long a store may take to save something small.
const Silence = 2 * time.Second

// StallDetector tells whether a node's store does its work.
type StallDetector struct {
	MayStall   bool            // whether the store may keep anybody waiting
	back       func()          // called when the store has answered late
	background *sync.WaitGroup // has what was left behind

	made  time.Time
	cause atomic.Pointer[error] // why the store has rejected the last save; nil if it has not
	owed  atomic.Int64          // since when a save is under way, or fails, as nanoseconds after made; 0: none

	recent recentSaves
}

// NewStallDetector returns the detector of a store. It calls back when the store has answered
// late, and adds to background what is left behind.
func NewStallDetector(store kv.Store, back func(), background *sync.WaitGroup) *StallDetector {
	n, ok := store.(kv.NonBlocker)
	return &StallDetector{MayStall: !ok || !n.NonBlocking(), back: back, background: background, made: time.Now()}
}

// Metadata returns what the store remembers, nil where that is nothing. By each save it shows
// whether the store does its work.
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
	d, began := p.d, time.Now()
	d.owed.CompareAndSwap(0, int64(time.Since(d.made)))
	err := p.Metadata.SaveMeta(ctx, name, data)
	if errors.Is(err, kv.ErrUnavailable) {
		d.cause.Store(&err)
	}
	if errors.Is(err, kv.ErrUnavailable) || err != nil && ctx.Err() != nil {
		return err // that is no sign of life
	}
	if d.Silent() > Patience {
		d.back()
	}
	d.owed.Store(0)
	d.recent.add(began)
	d.cause.Store(nil)
	return err
}

// Silent returns for how long the store has not saved what it was to save.
func (d *StallDetector) Silent() time.Duration {
	since := d.owed.Load()
	if since == 0 {
		return 0
	}
	return time.Since(d.made) - time.Duration(since)
}

// Stalled returns an error that says for how long the store has hung, nil where it
// does not. It is kv.ErrUnavailable.
func (d *StallDetector) Stalled() error {
	silent := d.Silent()
	if silent < Silence {
		return nil
	}
	if cause := d.cause.Load(); cause != nil { // as text: a timeout in it is not the caller's
		return fmt.Errorf("%w for %s: %s", kv.ErrUnavailable, silent.Truncate(time.Second),
			strings.Replace((*cause).Error(), kv.ErrUnavailable.Error()+": ", "", 1))
	}
	return fmt.Errorf("%w: it has not answered for %s", kv.ErrUnavailable, silent.Truncate(time.Second))
}

// last is for how much longer a coordinator waits for its own store when it
// could do without.
func (d *StallDetector) last() time.Duration { return max(time.Millisecond, Patience-d.Silent()) }

// errSlow says that a store was not waited for.
var errSlow = fmt.Errorf("%w: it is responding slowly", kv.ErrUnavailable)

// closed is a channel that is closed, for Await.
var closed = func() chan struct{} { c := make(chan struct{}); close(c); return c }()

// Await does what needs the store, on a goroutine of its own. The error says why
// that was left behind: ctx has ended, the store hangs, or it is late after enough was
// closed, which may be nil. It may still be done then, so what it refers to must be
// left alone. Where the store waits for nothing, do runs here, and the error is nil.
func (d *StallDetector) Await(ctx context.Context, enough <-chan struct{}, do func()) error {
	if !d.MayStall {
		do()
		return nil
	}
	done := make(chan struct{})
	d.background.Go(func() {
		defer close(done)
		do()
	})
	timer := time.NewTimer(Patience)
	defer timer.Stop()
	for last := false; ; {
		select {
		case <-done:
			return nil
		case <-enough:
			enough, last = nil, true
			timer.Reset(d.last())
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
		}
		timer.Reset(Patience)
	}
}
