package topology

import (
	"context"
	"errors"
	"fmt"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node/internal/planner"
)

// Leave drains this node and removes it from the ring. [Keeper.Run] must be running. Leave returns nil once the
// node is out and no other node needs it, which also closes the channel of [Keeper.Left].
//
// It fails with ErrLastMember if this is the only member, ErrNoRing if no ring is known, and kv.ErrFull if the
// other members lack space. It also fails if the rebalance is canceled. If ctx is done, the error wraps
// ctx.Err, and the node may still leave afterward.
func (k *Keeper) Leave(ctx context.Context, opts ChangeOptions) error {
	if k.State() == nil {
		return ErrNoRing
	}
	if err := k.pool.Update(func(f *membership.NodeMeta) { f.Leaving = true }); err != nil {
		return fmt.Errorf("leave: %w", err)
	}
	k.leaving.Store(true)
	removedFrom := "" // It is the cluster's ID once the removal is decided.
	for failures := 0; ; {
		s := k.State()
		if s.Self >= 0 && removedFrom == s.Cluster() {
			return k.stay(errLeaveCancelled, nil)
		}
		removed, _ := s.hardState.removed(k.cfg.Storage)
		waitsToJoin := !removed && !s.hardState.wasMember() && s.Member(k.cfg.Storage) == nil
		if waitsToJoin && !k.exits.withdraw(ctx) {
			continue // It has been admitted meanwhile, and has to drain.
		}
		if s.Self < 0 { // The node is leaving. It can still become a member again if all others are lost.
			removedFrom = s.Cluster()
			if !removed {
				k.markLeft() // It was never a member, or the ring has changed again since its removal.
			}
			k.Behind()
			select {
			case <-k.left:
				return nil
			case <-s.replaced:
				continue
			case <-ctx.Done():
				return fmt.Errorf("leave: ring %d is not settled: %w", s.Version(), ctx.Err())
			}
		}
		p, err := k.draft(s, planner.Leave{Storage: k.cfg.Storage})
		if p.Record.Cancels != 0 { // It withdraws this node's join, which needs this node's veto.
			err = k.propose(ctx, s, p.Record)
		} else if !errors.Is(err, ErrLastMember) { // The proposer may know better than this node.
			err = k.request(ctx, k.firstUp(), changeQuestion{Leave: k.cfg.Storage}, opts)
		}
		if err == nil {
			removedFrom = s.Cluster()
		}
		gaveUp := err != nil && ctx.Err() != nil
		if errors.Is(err, ErrLastMember) || errors.Is(err, kv.ErrFull) || gaveUp {
			return k.stay(err, ctx.Err())
		}
		k.complain("cannot leave the cluster yet", err)
		if k.State().Self >= 0 {
			k.pause(ctx, &failures)
		}
	}
}

var errLeaveCancelled = errors.New("the rebalance was cancelled")

// stay clears this node's leaving status after a failed Leave, and returns the error to report. ended is the
// context's error, or nil.
func (k *Keeper) stay(err, ended error) error {
	if ended != nil && !errors.Is(err, ended) {
		err = fmt.Errorf("%w: %w", ended, err)
	}
	k.leaving.Store(false)
	return errors.Join(fmt.Errorf("leave: %w", err), k.pool.Update(func(f *membership.NodeMeta) { f.Leaving = false }))
}

// MayLeave returns nil if this node can start to leave now, is already leaving, or is not a member. Otherwise
// it returns ErrNoRing, ErrLastMember, ErrBusy, ErrBlocked or ErrTooFew.
func (k *Keeper) MayLeave() error {
	if k.leaving.Load() {
		return nil
	}
	_, err := k.draft(k.State(), planner.Leave{Storage: k.cfg.Storage})
	return err
}

// CheckLeave runs the checks of [Keeper.MayLeave], and also returns kv.ErrFull if the other members lack space
// for this node's data.
func (k *Keeper) CheckLeave(ctx context.Context, opts ChangeOptions) error {
	s := k.State()
	if s == nil || k.leaving.Load() || opts.IgnoreSpace {
		return k.MayLeave()
	}
	p, err := k.plan(ctx, s, k.pool.View(), planner.Leave{Storage: k.cfg.Storage})
	if p.Refusal != nil {
		return p.Refusal
	}
	return err
}
