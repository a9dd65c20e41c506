package recovery

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/store/validate"
	"github.com/thunderdb/thunderdb/node/internal/healplan"
	"github.com/thunderdb/thunderdb/node/internal/member"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

// A damaged partition of which too few replicas are left is recovered alone. Its node keeps its identity, and the
// other partitions are not touched; see Healer.Accept.

// acceptQuestion takes the partitions for Accept.
const acceptQuestion peer.Question[[]int, struct{}] = "accept-damage"

// repairPatience is how long a recovery waits for a repair that makes no progress.
const repairPatience = time.Minute

func (r *Manager) answerAccept(_ context.Context, partitions []int) (struct{}, error) {
	r.Self.Logger.Warn("recovering: continuing with what is left of damaged partitions", "partitions", len(partitions))
	r.Healer.Accept(partitions)
	return struct{}{}, nil
}

// irreparable returns the damaged partitions that cannot be repaired as things are, by the storage ID of their
// member, and the names of the members that they wait for. It leaves out members that are recovering already. s may
// be nil.
func irreparable(s *topology.State, reports map[string]recoverReport) (found map[uint64][]int, awaited []string) {
	found = map[uint64][]int{}
	for _, damaged := range member.Active(s) {
		report := reports[damaged.Name]
		if report.Storage != damaged.Storage || report.Damage == nil || report.Recovering {
			continue
		}
		for _, p := range report.Damage.Partitions {
			plan := healplan.Of(s, damaged.Storage, p)
			verdict, obstacles := plan.Judge(func(m *ring.Member) healplan.Condition { return conditionOf(m, reports, p) })
			if verdict == healplan.Ready || !s.Holds(damaged.Storage, p) {
				continue
			}
			found[damaged.Storage] = append(found[damaged.Storage], p)
			for _, m := range obstacles {
				if conditionOf(m, reports, p) == healplan.Away && !slices.Contains(awaited, m.Name) {
					awaited = append(awaited, m.Name)
				}
			}
		}
	}
	return found, awaited
}

func conditionOf(m *ring.Member, reports map[string]recoverReport, partition int) healplan.Condition {
	report, answered := reports[m.Name]
	switch {
	case !answered || report.Stalled:
		return healplan.Away
	case report.Storage != m.Storage:
		return healplan.Emptied
	case report.Damage != nil && slices.Contains(report.Damage.Partitions, partition):
		return healplan.Damaged
	}
	return healplan.Intact
}

// repairNeedsMajority reports whether a member has a damaged partition, and it or another replica of that partition
// still waits for a majority to confirm its ring. A recovery copies from every intact replica that is up, because any
// one may have the last copy of a write.
func repairNeedsMajority(s *topology.State, damaged *ring.Member, reports map[string]recoverReport) bool {
	report := reports[damaged.Name]
	if report.Storage != damaged.Storage || report.Damage == nil {
		return false
	}
	isUnconfirmed := func(m *ring.Member) bool {
		return reports[m.Name].Storage == m.Storage && reports[m.Name].Unconfirmed
	}
	return slices.ContainsFunc(report.Damage.Partitions, func(p int) bool {
		return report.Unconfirmed || slices.ContainsFunc(healplan.Of(s, damaged.Storage, p).Others, isUnconfirmed)
	})
}

// acceptAll orders the recovery of partitions.
func (r *Manager) acceptAll(ctx context.Context, s *topology.State, partitions map[uint64][]int) error {
	var errs []error
	for _, m := range member.Active(s) {
		if own := partitions[m.Storage]; len(own) > 0 {
			_, err := member.Ask(ctx, r.Self, &m, acceptQuestion, r.answerAccept, own)
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

// awaitRepairs returns ErrBusy while members repair or recover partitions, and ErrBlocked if one has stalled.
func awaitRepairs(s *topology.State, reports map[string]recoverReport) error {
	for _, m := range member.Active(s) {
		report := reports[m.Name]
		if report.Storage != m.Storage {
			continue // Its new store is repaired only after it has joined, which may need this recovery.
		}
		damaged := report.Damage != nil && len(report.Damage.Partitions) > 0
		switch {
		case damaged && !report.Recovering && report.Damage.Stalled > repairPatience && report.Damage.Hindrance != "":
			return validate.Errorf(topology.ErrBlocked, "%s cannot repair its damaged partitions: %s", m.Name, report.Damage.Hindrance)
		case damaged || report.Recovering:
			return recovering("waiting for " + m.Name + " to repair its damaged partitions")
		}
	}
	return nil
}
