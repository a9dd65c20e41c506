package txn

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/base/task"
	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/journal"
	"github.com/thunderdb/thunderdb/txn/origin"
)

// No node is configured or elected as the executor. The journal's head names the last one. An origin sends its
// frames there, or else to a replica of the head. That replica relays them if it can still reach the executor, and
// otherwise takes over. Rival executors cost time, but never safety.

const (
	// takeoverBackOff bounds the random pause between two executors of one node.
	takeoverBackOff = 100 * time.Millisecond
	standByEvery    = 2 * time.Second
)

var errNotExecutor = format.NotApplied(errors.New("the node is not the transaction executor"))

// preferred reports whether this node coordinates the head, which saves an executor a hop.
func (at *endpoint) preferred() bool {
	replicas := at.l.node.Replicas(format.HeadKey(at.number))
	return len(replicas) > 0 && replicas[0] == at.l.node.Name()
}

// serve answers a frame, and keeps the message. local says that the reply goes straight to this node's origin.
func (at *endpoint) serve(ctx context.Context, message []byte, local bool) (*format.Reply, error) {
	if e := at.current.Load(); e != nil {
		return e.submit(ctx, message, local)
	}
	if message[0] == format.RelayedMessage {
		return nil, errNotExecutor
	}
	head, err := at.l.store.ReadHead(ctx, at.number)
	if err != nil {
		return nil, format.NotApplied(err)
	}
	if head.Executor == "" && at.declines() {
		return nil, errNotExecutor
	}
	if head.Executor != "" && head.Executor != at.l.node.Name() {
		relayed := slices.Concat(at.message(format.RelayedMessage), message[1:])
		reply, err := at.origin.Forward(ctx, head.Executor, relayed)
		if err == nil {
			return reply, nil
		}
		if !format.IsNotApplied(err) { // the frame may have run, and its origin must learn that
			at.startExecutor(ctx, &head)
			return nil, format.Uncertain(err)
		}
	}
	e := at.startExecutor(ctx, &head)
	if e == nil {
		return nil, errNotExecutor
	}
	return e.submit(ctx, message, local)
}

// declines reports whether this node has just resigned in favor of another, so that origins may still prefer it.
func (at *endpoint) declines() bool {
	resigned := at.resigned.Load()
	return resigned != nil && time.Since(*resigned) < origin.RememberFor && !at.preferred()
}

// startExecutor returns this node's executor, or nil. If it has none, one starts that replaces the one in a head.
func (at *endpoint) startExecutor(ctx context.Context, replaced *format.Head) *executor {
	if ctx.Err() != nil {
		return nil
	}
	e := newExecutor(at, replaced)
	if !at.current.CompareAndSwap(nil, e) {
		return at.current.Load()
	}
	select {
	case at.starts <- e:
	case <-at.stopped:
		e.end(format.ErrStopped)
	}
	return e
}

// runExecutors runs this node's executors of the journal, one after another, until ctx ends.
func (at *endpoint) runExecutors(ctx context.Context) {
	defer close(at.stopped)
	for {
		select {
		case <-ctx.Done():
			return
		case e := <-at.starts:
			at.l.endpoints.executors.Add(1)
			e.run(ctx)
			at.l.endpoints.executors.Add(-1)
			sleep.For(ctx, rand.N(takeoverBackOff))
		}
	}
}

// standBy makes sure, even without requests, that some node finishes the work of an executor that
// has stopped. The first replica of each head does that. It returns when ctx ends.
func (l *Layer) standBy(ctx context.Context) {
	recovery := task.New(ctx, nil, task.Spec{Name: "recovering transaction journals"})
	for sleep.For(ctx, standByEvery) {
		recovery.Report(l.checkJournals(ctx))
		l.recheckUnreadable(ctx)
	}
}

// checkJournals is one round of standBy. It returns the first error.
func (l *Layer) checkJournals(ctx context.Context) error {
	if !l.running() {
		return nil
	}
	l.endpoints.of(0)
	var registryErr error
	if replicated := l.homes.Placement().Replicated.Without(0); replicated != 0 {
		var registry format.Registry
		registry, registryErr = l.store.ReadRegistry(ctx)
		for j := range (registry.Started & replicated).All() {
			l.endpoints.of(j)
		}
	}
	var checks errgroup.Group
	for at := range l.endpoints.all() {
		checks.Go(func() error { return at.standBy(ctx) })
	}
	return cmp.Or(checks.Wait(), registryErr)
}

// noteTakeover records the outcome of a takeover. Losing to another node is no failure.
func (at *endpoint) noteTakeover(err error) {
	if err == nil || errors.Is(err, journal.ErrDeposed) {
		at.takeoverErr.Store(nil)
		return
	}
	at.takeoverErr.Store(&err)
}

func (at *endpoint) takeoverFailure() error {
	if err := at.takeoverErr.Load(); err != nil {
		return *err
	}
	return nil
}

func (at *endpoint) standBy(ctx context.Context) error {
	var scanErr error
	if at.deposed.Swap(false) {
		if _, scanErr = at.origin.Do(ctx, Request{Program: format.ScanProgram}); scanErr != nil {
			at.deposed.Store(true)
		}
	}
	if at.current.Load() != nil { // It may still be taking over.
		return cmp.Or(at.takeoverFailure(), scanErr)
	}
	if !at.preferred() {
		at.noteTakeover(nil)
		return scanErr
	}
	head, err := at.l.store.ReadHead(ctx, at.number)
	if err == nil && !head.Finished() {
		_, err = at.origin.Do(ctx, Request{Program: format.TouchProgram})
	}
	if err == nil {
		at.noteTakeover(nil)
	}
	return cmp.Or(at.takeoverFailure(), err, scanErr)
}
