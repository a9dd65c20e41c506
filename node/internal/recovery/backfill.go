package recovery

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/logthrottle"
	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/health"
	"github.com/thunderdb/thunderdb/node/internal/member"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/topology"
)

// Two stores that resume their former identities can form a majority that lacks what the third replica has. An update
// or a journal's takeover would then give the old state a new version, and overwrite the newer one. So a store is
// backfilled before it votes. test/model/witnessmodel checks the rules:
//
//  1. It copies the newer entries from all other replicas, and then applies and takes over their higher marks.
//  2. Until then it coordinates nothing, and answers only comparisons and the reads of other backfills.
//  3. It waits for a replica that is down, until that is removed or an operator runs `recover --force`. That also
//     ends a backfill that does not fit.
//
// Merging under new identities cannot replace a backfill, because it needs a survivor that has every key.

// skipQuestion takes the names of the members that a backfill need not wait for. A node's own name ends its backfill.
const skipQuestion peer.Question[[]string, struct{}] = "skip-sources"

func (r *Manager) answerSkip(_ context.Context, names []string) (struct{}, error) {
	if time.Since(r.Self.Started) > quarantineDelay { // Before that, they may only be restarting like this node.
		r.skipped.Store(&names)
	}
	return struct{}{}, nil
}

// skipSources lets all backfills continue without some members. s may be nil.
func (r *Manager) skipSources(ctx context.Context, s *topology.State, reports map[string]recoverReport, names []string) {
	for _, m := range member.Active(s) {
		if reports[m.Name].Backfilling {
			_, _ = member.Ask(ctx, r.Self, &m, skipQuestion, r.answerSkip, names) // The next step of the recovery asks again.
		}
	}
}

// Backfilling reports whether only its backfill keeps this node from serving.
func (r *Manager) Backfilling() bool {
	s := r.Self.Keeper.State()
	return s != nil && s.Confirmed && s.Backfilling()
}

// isResuming reports whether this node has just restarted under its former identity, and is about to backfill.
func (r *Manager) isResuming() bool {
	s := r.Self.Keeper.State()
	return s != nil && !s.Confirmed && s.Backfilling() && time.Since(r.Self.Started) < quarantineDelay+coldStartWait
}

// RunBackfill returns when the store needs no backfill any more, or ctx ends.
func (r *Manager) RunBackfill(ctx context.Context) error {
	if s := r.Self.Keeper.State(); s == nil || !s.Backfilling() {
		return nil
	}
	var throttle logthrottle.Throttle
	for pause := time.Duration(0); sleep.For(ctx, pause); pause = quarantineCheck {
		s, err := r.Self.Keeper.Wait(ctx, func(s *topology.State) bool { return s.Confirmed })
		if err == nil {
			err = r.backfill(ctx, s)
		}
		r.backfillLacksSpace.Store(errors.Is(err, kv.ErrFull))
		if err == nil {
			r.Self.Logger.Info("the rolled-back store serves again")
			break
		}
		isLate := time.Since(r.Self.Started) > 2*quarantineDelay
		if isLate && ctx.Err() == nil && throttle.Allow("") {
			r.Self.Logger.Warn("cannot copy newer data from the other replicas yet", "error", err)
		}
	}
	return nil
}

func (r *Manager) backfill(ctx context.Context, s *topology.State) error {
	up := health.UpIn(r.Self.Pool.View())
	skipped := r.skipped.Load()
	if skipped != nil && slices.Contains(*skipped, r.Self.Name) {
		return r.Self.Keeper.EndBackfill(ctx)
	}
	shared := map[uint64][]int{}
	for _, m := range member.Active(s) {
		isSkipped := skipped != nil && slices.Contains(*skipped, m.Name)
		if m.Storage == r.Self.ID || isSkipped {
			continue
		}
		for p := range r.Partitions {
			if s.Holds(r.Self.ID, p) && s.Holds(m.Storage, p) {
				shared[m.Storage] = append(shared[m.Storage], p)
			}
		}
		if len(shared[m.Storage]) > 0 && !up(&m) {
			return fmt.Errorf("%s is down or quarantined, and may have newer data", m.Name)
		}
	}
	if err := r.Upkeep.Backfill(ctx, s, shared); err != nil {
		return err
	}
	return r.Self.Keeper.EndBackfill(ctx)
}
