package recovery

import (
	"context"

	"github.com/thunderdb/thunderdb/node/health"
	"github.com/thunderdb/thunderdb/node/internal/member"
	"github.com/thunderdb/thunderdb/node/internal/witness"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

// Snapshots of a running cluster are not taken at one instant. If all are restored, the newest proves that the others are
// old copies, and too few members are left to rebuild them. Each then resumes without an operator, provided that:
//
//  1. All members answer and have their stores, so that waiting cannot bring better data.
//  2. No witness has kept running since it saw the lost state. Otherwise this is no restore of the whole cluster.
//
// The members resume one by one. Those that come first may lack what the others have, so they cannot rebuild them.

// restore is what a node knows that is quarantined because its store is an old copy.
type restore struct {
	own     *witness.Report
	members []string        // They were in the ring when the copy was taken.
	state   *topology.State // It is nil if no running node knows a ring.
	stats   map[string]health.Stats
	up      func(*ring.Member) bool
}

// oldCopy returns the rollback that has caused this node's quarantine, or nil.
func (r *Manager) oldCopy() *witness.Report {
	report := r.Witness.Report()
	former := r.quarantine.Former
	if report == nil || former == nil || report.Accepted || report.Storage != former.Storage {
		return nil
	}
	return report
}

// resumedSince reports whether a member has continued on an old copy since this node's own, which may be nil, was found.
func resumedSince(own *witness.Report, st *health.Stats) bool {
	return own != nil && st.Rollback != nil && st.Rollback.Accepted && st.Rollback.AcceptedAgo <= own.FoundAgo
}

// isOldCopy reports whether a member is in the same situation as this node, or has just resumed from it.
func (r restore) isOldCopy(name string) bool {
	st := r.stats[name]
	quarantined := st.Quarantine != "" && st.Rollback != nil && !st.Rollback.Accepted
	return quarantined || resumedSince(r.own, &st)
}

// resumes applies the rules above.
func (r restore) resumes() bool {
	if r.state == nil {
		for _, name := range r.members {
			if !r.isOldCopy(name) || r.stats[name].Rollback.Firsthand {
				return false
			}
		}
		return true
	}
	for _, m := range member.Active(r.state) {
		if !r.mayBeRestored(&m) {
			return false
		}
	}
	return !r.state.Intact(func(m *ring.Member) bool { return !r.isOldCopy(m.Name) })
}

func (r restore) mayBeRestored(m *ring.Member) bool {
	st, answered := r.stats[m.Name]
	switch {
	case !answered || st.Trouble != "":
		return false
	case r.isOldCopy(m.Name):
		return st.Rollback.Storage == m.Storage && !st.Rollback.Firsthand
	}
	return r.up(m)
}

// resumeIfRestored makes the node resume its former identity if the whole cluster was restored from snapshots.
func (r *Manager) resumeIfRestored(ctx context.Context) {
	q := r.quarantine
	s := r.Self.Keeper.State()
	own := r.oldCopy()
	if own == nil || !q.canResume(s) {
		return
	}
	known := restore{own: own, members: q.Former.Members, state: s, stats: r.Stats.All(ctx), up: health.UpIn(r.Self.Pool.View())}
	q.mu.Lock()
	defer q.mu.Unlock()
	if r.Self.Keeper.Leftovers() == topology.HoldLeftovers && known.resumes() {
		r.Self.Logger.Warn("the cluster was restored from copies of different ages: continuing with the newest version of each key")
		q.resuming = true
	}
}
