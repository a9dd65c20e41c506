package maintenance

import (
	"slices"
	"testing"

	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
	"github.com/thunderdb/thunderdb/test/testkit/ringtest"
)

func TestGCPassContinuesOnlyWithAMajorityOfEveryLiveRing(t *testing.T) {
	t.Parallel()
	const leader, partition = 1, 0
	before := ringtest.New(t, 3, leader, 2, 3)
	after := ringtest.New(t, 3, leader, 2, 4)
	state := &topology.State{Ring: after, Read: before, Live: []*ring.Ring{before, after}}
	plan, err := topology.ReplicasOf(state, partition, 0, leader)
	if err != nil {
		t.Fatal(err)
	}
	for name, test := range map[string]struct {
		others  []uint64 // These storage IDs have completed the last step.
		partial bool
		want    bool
	}{
		"only the leader":               {partial: true},
		"majority of the old ring":      {others: []uint64{3}, partial: true},
		"majority of the new ring":      {others: []uint64{4}, partial: true},
		"majority of both":              {others: []uint64{2}, partial: true, want: true},
		"majority while all are needed": {others: []uint64{2, 3}},
		"all":                           {others: []uint64{2, 3, 4}, want: true},
	} {
		var completed quorum.Mask
		for at, m := range plan.Members {
			if slices.Contains(test.others, m.Storage) {
				completed = completed.With(at)
			}
		}
		c := collection{partial: test.partial, plans: map[int]topology.ReplicaPlan{partition: plan}}
		if _, got := c.enough(replicaSets{partition: completed})[partition]; got != test.want {
			t.Errorf("%s: continues = %t, want %t", name, got, test.want)
		}
	}
}
