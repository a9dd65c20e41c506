package retention

import (
	"context"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/store/skew"
)

// nextPlan makes a pass due, and returns its plan.
func (n *testNode) nextPlan(t *testing.T) (plan Plan) {
	t.Helper()
	n.lastPass = time.Time{}
	must(t, n.Step(t.Context(), func(_ context.Context, p Plan) (Report, error) {
		plan = p
		return Report{}, nil
	}))
	return plan
}

func TestPlanRespectsTheClocksAndHoldsOfAllMembers(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		prepare         func(own, other *testNode)
		cutoff, partial time.Duration // before now
		recovering      bool
	}{
		"no hold": {cutoff: Defaults().Normal, partial: outageGrace},
		"this clock is ahead of the majority": {
			prepare: func(own, _ *testNode) { own.passed = ago(time.Minute) },
			cutoff:  time.Minute + Defaults().Normal, partial: time.Minute + outageGrace,
		},
		"another member knows of an export": {
			prepare: func(_, other *testNode) { other.holds.export.note(now, now) },
			cutoff:  maxGrace, partial: outageGrace,
		},
		"another member has a watch": {
			prepare: func(_, other *testNode) { other.HoldForWatch() },
			cutoff:  Defaults().Watch, partial: outageGrace,
		},
		"another member has a pin": {
			prepare: func(_, other *testNode) { other.holds.addPin(ago(time.Minute), 1) },
			cutoff:  time.Minute, partial: outageGrace,
		},
		"another member is short of space during an export": {
			prepare: func(own, other *testNode) {
				own.holds.export.note(now, now)
				other.pressure.own.Store(int64(skew.MinGrace))
				own.hear(other.state())
			},
			cutoff: skew.MinGrace, partial: skew.MinGrace,
		},
		"another member is recovering": {
			prepare: func(_, other *testNode) { other.recovered = now },
			cutoff:  Defaults().Normal, partial: outageGrace, recovering: true,
		},
	} {
		runCluster(t, name, 3, func(t *testing.T, nodes []*testNode) {
			if test.prepare != nil {
				test.prepare(nodes[0], nodes[1])
			}
			plan := nodes[0].nextPlan(t)
			if plan.Cutoff != ago(test.cutoff) || plan.PartialCutoff != ago(test.partial) {
				t.Errorf("the cutoffs are %d and %d ms ago, want %v and %v", now-plan.Cutoff, now-plan.PartialCutoff, test.cutoff, test.partial)
			}
			if plan.Recovering != test.recovering {
				t.Errorf("recovering = %t, want %t", plan.Recovering, test.recovering)
			}
		})
	}
}

func TestExportOnAnotherMemberRevokesAPlan(t *testing.T) {
	t.Parallel()
	runCluster(t, "all are up", 3, func(t *testing.T, nodes []*testNode) {
		plan := nodes[0].nextPlan(t)
		if plan.Revoked() {
			t.Error("the plan is revoked before the export")
		}
		nodes[1].HoldForExport(t.Context())
		if !plan.Revoked() {
			t.Error("the plan is not revoked after the export")
		}
	})
}
