package topology

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/thunderdb/thunderdb/internal/base/task"
	"github.com/thunderdb/thunderdb/internal/vocab/remedy"
	"github.com/thunderdb/thunderdb/node/internal/planner"
	"github.com/thunderdb/thunderdb/ring"
)

// This file proposes the records that cancel a rebalance. veto.go has the safety rules.

// ErrNotCancellable is returned by [Keeper.Cancel] if no rebalance is in progress, or it cannot be undone.
var ErrNotCancellable = planner.ErrNotCancellable

// Cancel undoes the rebalance in progress, and returns sentences that describe the effects to an operator. A
// member that was leaving stays, and nodes that were joining exit. Forgotten members are not restored.
//
// The error is ErrNotCancellable, ErrNoRing, ErrTooFew, ErrBusy or ctx.Err. After ErrTooFew or a context error,
// the cancellation may still take effect later.
func (k *Keeper) Cancel(ctx context.Context) (effects []string, err error) {
	s := k.State()
	if s == nil {
		return nil, ErrNoRing
	}
	nodes := k.nodes(s, k.pool.View())
	if err := planner.CheckCancel(s.Live, nodes); err != nil {
		return nil, err
	}
	err = fmt.Errorf("%w: all members that are up have copied their data, and it is only waiting for %s",
		ErrNotCancellable, remedy.DistinctNames(k.Waiting(k.pool.View())))
	for _, m := range s.hardState.vetoers(nodes.IsUp) {
		err = k.request(ctx, m.Name, changeQuestion{Cancel: s.Version()}, ChangeOptions{})
		if !errors.Is(err, ErrNotCancellable) {
			break
		}
	}
	// A node that has cancelled its own join may exit before its answer arrives.
	if err != nil && !k.hardState().isCancelled(s.Version()) {
		return nil, err
	}
	return undoneBy(s.hardState.newest(), k.hardState().newest()).effects(), nil
}

// vetoers returns the running members that may be able to cancel the newest version. Those that can cancel the
// most versions come first.
func (h *hardState) vetoers(isUp func(ring.Member) bool) []ring.Member {
	members := slices.DeleteFunc(slices.Clone(h.newest().Members), func(m ring.Member) bool {
		return !isUp(m) || h.cancellableBy(m.Storage) == 0
	})
	slices.SortStableFunc(members, func(a, b ring.Member) int {
		return cmp.Compare(h.cancellableBy(a.Storage), h.cancellableBy(b.Storage))
	})
	return members
}

// isDismissed reports whether the newest version has canceled this node's join. The result is meaningful only
// if the node was a member of the previous version.
func (s *State) isDismissed() bool {
	removed, forgotten := s.hardState.removed(s.hardState.Storage)
	return s.hardState.newest().Cancels != 0 && removed && !forgotten
}

// keepVetoing proposes this node's saved cancellation record, whenever it has one, until the next version is
// decided. It returns when ctx is done.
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
