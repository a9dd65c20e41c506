package topology

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/thunderdb/thunderdb/internal/base/task"
	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/node/internal/levelhold"
	"github.com/thunderdb/thunderdb/ring"
)

// This file builds and proposes the records that cancel a rebalance. veto.go has the safety rules.

// ErrNotCancellable is returned by [Keeper.Cancel] if no rebalance is in progress, or it cannot be undone.
var ErrNotCancellable = errors.New("cannot cancel the rebalance")

var errCompletesForce = fmt.Errorf("%w: it completes a forced removal", ErrNotCancellable)

// Cancel undoes the rebalance in progress, and describes the effects in sentences. A member that was leaving
// stays, and nodes that were joining exit. Members that were forgotten stay out.
//
// The error is ErrNotCancellable, ErrNoRing, ErrTooFew, ErrBusy, feature.ErrDisabled or that of ctx.
// After ErrTooFew or that of ctx, the rebalance may still be cancelled later.
func (k *Keeper) Cancel(ctx context.Context) (effects []string, err error) {
	s := k.State()
	if s == nil {
		return nil, ErrNoRing
	}
	if err := k.checkCancellable(s); err != nil {
		return nil, err
	}
	if s.hardState.spansGenerations() { // There is no ring to return to, but a join can supersede this one.
		return nil, fmt.Errorf("%w; if space is short, start the removed nodes with empty stores", errCompletesForce)
	}
	err = fmt.Errorf("%w: all members that are up have copied their data, and it is only waiting for %s",
		ErrNotCancellable, names(k.Waiting(k.pool.View())))
	for _, m := range k.vetoers(s) {
		err = k.request(ctx, m.Name, changeQuestion{Cancel: s.Version()})
		if !errors.Is(err, ErrNotCancellable) {
			break
		}
	}
	if err != nil {
		return nil, err
	}
	return undoneBy(s.hardState.newest(), k.hardState().newest()).effects(), nil
}

// checkCancellable returns an error if no member could cancel the newest version.
func (k *Keeper) checkCancellable(s *State) error {
	self, _ := k.pool.View().Find(k.cfg.Name)
	switch {
	case s.Settled():
		return fmt.Errorf("%w: none is in progress", ErrNotCancellable)
	case s.hasOrphans():
		return errCompletesForce
	case self.Levels.Enabled < feature.Cancellation:
		return levelhold.Disabled("cancelling a rebalance", feature.Cancellation, levelhold.Holders(s.Ring.Members(), k.pool.View()))
	}
	return nil
}

// vetoers returns the members that are up and may be able to cancel the newest version. Those that can cancel most come first.
func (k *Keeper) vetoers(s *State) []ring.Member {
	h := s.hardState
	view := k.pool.View()
	members := slices.DeleteFunc(slices.Clone(s.Ring.Members()), func(m ring.Member) bool {
		return !k.isUp(view, m) || h.cancellableBy(m.Storage) == 0
	})
	slices.SortStableFunc(members, func(a, b ring.Member) int {
		return cmp.Compare(h.cancellableBy(a.Storage), h.cancellableBy(b.Storage))
	})
	return members
}

// withCancellation returns the record that undoes a version at an operator's request.
func (k *Keeper) withCancellation(ctx context.Context, s *State, version uint64) (ring.Record, error) {
	newest := s.hardState.newest()
	if newest.Version != version {
		if newest.Cancels != 0 && newest.Cancels <= version {
			return ring.Record{}, errNothing
		}
		return ring.Record{}, fmt.Errorf("%w: the ring has just changed; check the status and try again", ErrBusy)
	}
	// New members that take the place of forgotten ones are needed.
	rebuilds := s.forgetsMembers()
	record, err := k.cancelling(s, func(ring.Member) bool { return rebuilds })
	if err != nil {
		return ring.Record{}, err
	}
	undone := undoneBy(newest, &record)
	switch {
	case !undone.empty():
		return record, k.checkDismissal(ctx, undone.joins)
	case rebuilds:
		return ring.Record{}, fmt.Errorf("%w: it rebuilds the replicas of a removed member, which cannot return; "+
			"if space is short, add a node with the same kind of --store", ErrNotCancellable)
	}
	return ring.Record{}, fmt.Errorf("%w: it is already cancelled", ErrNotCancellable)
}

// forgetsMembers reports whether a member of the ring that is read has been forgotten since.
func (s *State) forgetsMembers() bool {
	return slices.ContainsFunc(s.Read.Members(), func(m ring.Member) bool { return s.Forgotten(m.Storage) })
}

// checkDismissal returns an error if a joining node has recovered entries, which may be the last copy.
func (k *Keeper) checkDismissal(ctx context.Context, joining []ring.Member) error {
	view := k.pool.View()
	return errors.Join(each(ctx, joining, func(ctx context.Context, m ring.Member) error {
		said := k.knowledge()
		if m.Storage != k.cfg.Storage {
			if !k.isUp(view, m) {
				return nil
			}
			var err error
			if said, err = k.exchange(ctx, m.Name, said.named()); err != nil {
				return fmt.Errorf("%w: %s does not answer: %w", ErrBusy, m.Name, err)
			}
		}
		if said.Merging {
			return fmt.Errorf("%w: %s is joining with recovered data that the others may lack", ErrNotCancellable, m.Name)
		}
		return nil
	})...)
}

// cancelling returns the next record, which cancels all versions that this node can veto.
// keep selects the joining members that stay.
func (k *Keeper) cancelling(s *State, keep func(joining ring.Member) bool) (ring.Record, error) {
	if err := k.checkCancellable(s); err != nil {
		return ring.Record{}, err
	}
	first := s.hardState.cancellableBy(k.cfg.Storage)
	if first == 0 {
		return ring.Record{}, fmt.Errorf("%w: its data has been copied", ErrNotCancellable)
	}
	record := s.reverted(first, keep)
	view := k.pool.View()
	if !k.majorityUp(view, s.hardState.newest()) || !k.majorityUp(view, &record) {
		return ring.Record{}, fmt.Errorf("%w: a majority of the members is down", ErrTooFew)
	}
	return record, nil
}

// reverted returns the next record, which cancels the versions from first. It has the settings and
// members of the version before those, without forgotten members, and the joining members that keep selects.
func (s *State) reverted(first uint64, keep func(joining ring.Member) bool) ring.Record {
	base := s.hardState.record(first - 1)
	r := successorOf(s.Ring)
	r.Cancels = first
	r.Replicas = base.Replicas
	r.Layout = base.Layout
	r.Ungrouped = slices.Clone(base.Ungrouped)
	r.Members = slices.DeleteFunc(slices.Clone(base.Members), func(m ring.Member) bool { return s.Forgotten(m.Storage) })
	r.Removed = slices.DeleteFunc(r.Removed, func(o ring.Removed) bool { return memberOf(&r, o.Storage) })
	for _, m := range s.Ring.Members() {
		switch {
		case memberOf(base, m.Storage):
		case keep(m):
			r.Members = append(r.Members, m)
			staysUngrouped := r.Layout == ring.Grouped && slices.Contains(s.hardState.newest().Ungrouped, m.Name)
			if staysUngrouped && !slices.Contains(r.Ungrouped, m.Name) {
				r.Ungrouped = append(r.Ungrouped, m.Name)
			}
		default:
			remove(&r, m.Storage, false)
		}
	}
	sortMembers(r.Members)
	pruneUngrouped(&r)
	return r
}

// isDismissed reports whether the newest version has cancelled this node's join, given that it was a member before.
func (s *State) isDismissed() bool {
	removed, forgotten := s.hardState.removed(s.hardState.Storage)
	return s.hardState.newest().Cancels != 0 && removed && !forgotten
}

// keepVetoing proposes this node's veto until the next version is decided. It returns when ctx ends.
func (k *Keeper) keepVetoing(ctx context.Context) {
	hasVeto := func(s *State) bool { return s.Confirmed && s.hardState.Veto != nil }
	k.retry(ctx, task.Spec{Name: "cancelling the rebalance"}, "cannot cancel the rebalance yet", hasVeto, func(ctx context.Context, _ *State) error {
		return k.proposeUntil(ctx, func(s *State) (ring.Record, error) {
			if !hasVeto(s) {
				return ring.Record{}, errNothing
			}
			return *s.hardState.Veto, nil
		})
	})
}
