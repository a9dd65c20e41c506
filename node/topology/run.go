package topology

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/base/task"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node/internal/ringrules"
	"github.com/thunderdb/thunderdb/ring"
)

// Run keeps the knowledge of the ring up to date until ctx ends. It learns from other nodes,
// founds a cluster if it may, takes part in changes, and proposes them when it is this node's
// turn. The error is nil then, or wraps ErrRemoved, ErrForsaken or ErrSetBack.
func (k *Keeper) Run(ctx context.Context) error {
	k.announce()
	changed, stop := k.pool.Watch()
	defer stop()
	ticks := time.NewTimer(sleep.Aligned(k.cfg.tick()))
	defer ticks.Stop()
	ctx, cancel := context.WithCancel(ctx)
	d := &driver{Keeper: k, began: time.Now(), contacts: contacts{}, talked: make(chan talkResult, maxTalks)}
	d.acks = task.New(ctx, k.logger, task.Spec{Name: "acknowledging the ring version"})
	d.proposals = task.New(ctx, k.logger, task.Spec{Name: "changing the topology", Impact: task.Warns})
	d.working.Go(func() { k.keepSyncing(ctx) })
	d.working.Go(func() { k.keepCleaning(ctx) })
	d.working.Go(func() { k.keepVetoing(ctx) })
	if s := k.State(); s == nil || !s.Filled { // a member that restarts with the flag replaces nobody
		d.working.Go(func() { k.takePlaces(ctx) })
	}
	defer func() {
		cancel()
		d.working.Wait()
	}()
	for {
		if err := d.step(ctx); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return nil
		case err := <-k.fatal:
			return err
		case t := <-d.talked:
			for d.note(t); len(d.talked) > 0; {
				d.note(<-d.talked)
			}
		case <-changed:
		case <-k.poke:
		case <-ticks.C:
			ticks.Reset(sleep.Aligned(k.cfg.tick()))
		}
	}
}

// driver is the part of a keeper that acts. Only Run's goroutine uses it.
type driver struct {
	*Keeper
	began    time.Time
	lonely   time.Time     // since when it has met no member, though it is none itself; zero: it has
	wanted   time.Time     // since when there is something to propose; zero: there is not
	counted  time.Time     // since when there has been no outage, for absences to count
	stalled  time.Time     // since when a change waits only for members that are down; zero: it does not
	altering []ring.Member // see altered
	steady   time.Time     // since when that and the members have been as they are

	contention contention // delays proposals after others have interrupted them
	shortage   shortage

	acks, proposals *task.Task

	surveyed *survey        // the latest
	working  sync.WaitGroup // what Run has started
	contacts contacts
	talking  int             // how many talks are under way
	talked   chan talkResult // those that have ended
	asked    time.Time       // when members were last asked at random
}

// step does what there is to do now. What fails is tried again at the next tick. An error
// ends Run.
func (d *driver) step(ctx context.Context) error {
	view := d.pool.View()
	creates := d.prepare(view)
	if err := d.forsaken(view); err != nil {
		return err
	}
	if !d.pool.Joined() {
		return nil // the name may be another's, and with it the place in the ring
	}
	d.acks.Report(d.ack(ctx))
	if err := d.review(ctx); err != nil {
		return err
	}
	d.bypass(ctx, view)
	d.talk(ctx, view)
	if err := d.out(view); err != nil {
		return err
	}
	switch s := d.State(); {
	case s == nil && creates:
		d.found(ctx, view)
	case s != nil && s.Self >= 0 && s.Confirmed:
		d.reconcile(ctx, s, view)
		d.supersede(ctx, s, view)
	default:
		d.proposals.Report(nil)
	}
	return nil
}

// ack acknowledges the newest version that it can, and reports the one that this node is done with.
func (d *driver) ack(ctx context.Context) error {
	reached := Progress{Ack: d.ackable(), Done: d.finished()}
	if d.exits.exiting.Load() { // This comes second, so that a vote covers what was reached; see exit.go.
		return nil
	}
	if h := d.hardState(); h.own().merge(reached) == h.own() || !h.takesPart() {
		return nil
	}
	err := d.update(ctx, func(h *hardState) error {
		h.raise(reached)
		return nil
	})
	d.complain("cannot acknowledge the ring version", err)
	return err
}

// out finds out whether this node is out of the ring, and nobody needs it any more.
func (d *driver) out(view *membership.View) error {
	s := d.State()
	if s == nil || d.exits.exiting.Load() { // An exiting node may have asked for its removal.
		return nil
	}
	removed, forgotten := s.hardState.removed(d.cfg.Storage)
	needed := s.holds() || slices.ContainsFunc(d.survey(s, view).Others, func(name string) bool { return !d.hasTold(s, name) })
	switch {
	case !s.Confirmed && !d.leaving.Load():
		return nil // without a majority that answers, this store may hold the last copy
	case forgotten && !s.Settled():
		return nil // others may still need its entries; see plan
	case forgotten:
		return ErrRemoved
	case !s.hardState.pruned() && (!removed || needed):
		return nil
	case !d.leaving.Load():
		return ErrRemoved // an earlier process has left, or was forgotten long ago
	}
	d.markLeft()
	return nil
}

// review publishes a new state when something beside the hard state has changed. Either a
// majority of the newest version's members has said that it knows no newer one. Or a later
// generation of the cluster was met: then this node serves nothing any more, because writes
// that it acknowledged would be missing there.
func (d *driver) review(ctx context.Context) error {
	s := d.State()
	if s == nil {
		return nil
	}
	confirmed := d.confirmed || ringrules.Majority(s.hardState.newest(), func(m ring.Member) bool {
		knows, _ := d.heard.Load(m.Storage)
		return m.Storage == d.cfg.Storage || knows == s.Version()
	})
	if confirmed && !d.confirmed && d.verify != nil {
		if err := d.verify(ctx); err != nil {
			return err
		}
	}
	if confirmed == d.confirmed && d.successor(s) == s.Overtaken || d.changing.Acquire(ctx, 1) != nil {
		return nil
	}
	defer d.changing.Release(1)
	d.confirmed = confirmed
	now := d.State()
	d.publish(now.hardState, now.rings)
	return nil
}
