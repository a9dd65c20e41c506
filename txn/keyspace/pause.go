package keyspace

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/origin"
	"github.com/thunderdb/thunderdb/txn/storage"
)

// This file keeps all journals but 0 from committing changes, so that one executor can keep a snapshot, or
// flush a database without conflicts.
//
// The owner of a pause notifies the running executors, and later ones find it in the registry. A pause expires if
// its owner is silent, so an export checks it after its last read.

// PauseState is an executor's part in pauses.
type PauseState uint8

const (
	// Running is the state without a pause.
	Running PauseState = iota
	// Pausing starts no pulls, and waits for those in progress. Their waiters could otherwise have to move on,
	// and would lose their order.
	Pausing
	// Paused commits nothing but handoffs.
	Paused
)

// Next returns the following state, given whether a pause is open and whether pulls are in progress.
func (s PauseState) Next(open, pulling bool) PauseState {
	switch {
	case !open:
		return Running
	case pulling && s != Paused:
		return Pausing
	}
	return Paused
}

// ErrPauseLost is returned if another journal may have committed since a pause began.
var ErrPauseLost = errors.New("other transaction journals have resumed")

// Journals can pause a cluster's journals.
type Journals struct {
	Store  *storage.Store
	Client *origin.Client
}

// Pause is an open pause. It is safe for concurrent use.
type Pause struct {
	store *storage.Store
	id    uint64
}

// Pause returns once only journal 0 commits changes. With writtenBack, it also waits until the commits of the
// others are written back.
func (j *Journals) Pause(ctx context.Context, writtenBack bool) (*Pause, error) {
	p := &Pause{store: j.Store, id: rand.Uint64() | 1}
	if err := j.open(ctx, p.id, writtenBack); err != nil {
		p.End(ctx)
		return nil, err
	}
	return p, nil
}

func (j *Journals) open(ctx context.Context, id uint64, writtenBack bool) error {
	registry, err := j.Store.ChangeRegistry(ctx, storage.OpenPause, id)
	if err != nil {
		return err
	}
	running, err := j.Store.Unresigned(ctx, registry.Started)
	if err != nil {
		return err
	}
	errs := make([]error, len(running))
	j.Client.Each(running, func(i int, o *origin.Origin) { errs[i] = notify(ctx, o, writtenBack) })
	return errors.Join(errs...)
}

// notify returns once an executor has paused.
func notify(ctx context.Context, o *origin.Origin, writtenBack bool) error {
	ctx, cancel := context.WithTimeout(ctx, timelimit.Of(format.RequestTimeout))
	defer cancel()
	req := origin.Request{Program: format.PauseProgram}
	if writtenBack {
		req.Args = [][]byte{nil}
	}
	backoff := sleep.Backoff{First: time.Millisecond, Max: format.Heartbeat}
	for try := 0; ; try++ {
		answer, err := o.Do(ctx, req)
		if err != nil || format.Decode(answer).Bool() {
			return err
		}
		sleep.For(ctx, backoff.Delay(try)) // the next request fails if ctx has ended
	}
}

// Check returns ErrPauseLost if another journal may have committed since the pause began.
func (p *Pause) Check(ctx context.Context) error { return p.verify(p.store.ReadRegistry(ctx)) }

// Renew is like Check, and gives the pause another format.SnapshotTimeout.
func (p *Pause) Renew(ctx context.Context) error {
	return p.verify(p.store.ChangeRegistry(ctx, storage.RenewPause, p.id))
}

func (p *Pause) verify(r format.Registry, err error) error {
	if err == nil && r.Started != 0 && r.Index(p.id) < 0 {
		return ErrPauseLost
	}
	return err
}

// End closes the pause, even if ctx has ended.
func (p *Pause) End(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	_, _ = p.store.ChangeRegistry(ctx, storage.ClosePause, p.id) // otherwise it expires
}
