package maintenance

import (
	"slices"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/member"
	"github.com/thunderdb/thunderdb/node/internal/retention"
	"github.com/thunderdb/thunderdb/node/peer"
)

func TestCollectionPurgesAndMarksOnlyWhenItIsSafe(t *testing.T) {
	t.Parallel()
	all := []int{0, 1, 2}
	everywhere := func(e kv.Entry) func([]*testNode) {
		return func(nodes []*testNode) {
			for _, n := range nodes[:spare] {
				n.put(e)
			}
		}
	}
	deleted := everywhere(tombstone(testKey, 10))
	deletedAnd := func(more func([]*testNode)) func([]*testNode) {
		return func(nodes []*testNode) {
			deleted(nodes)
			more(nodes)
		}
	}
	expiring := value(testKey, 10)
	expiring.Expires = 20
	failedSave := deletedAnd(func(nodes []*testNode) { nodes[2].fail(saveThresholds, kv.ErrUnavailable) })
	outage := deletedAnd(func(nodes []*testNode) { nodes[2].goDown() })
	for name, test := range map[string]struct {
		setup           setup
		plan            retention.Plan // Its cutoff is always 20.
		prepare         func(nodes []*testNode)
		holders, marked []int
	}{
		"with marks":                        {prepare: deleted, marked: all},
		"the leader is recovering":          {setup: setup{merging: []int{0}}, prepare: deleted},
		"another member is recovering":      {plan: retention.Plan{Recovering: true}, prepare: deleted},
		"a value expired at the cutoff":     {prepare: everywhere(expiring), holders: all},
		"a failed save with marks":          {prepare: failedSave, holders: all},
		"a failed save without marks":       {plan: retention.Plan{Recovering: true}, prepare: failedSave, holders: all},
		"an outage that is too short":       {plan: retention.Plan{PartialCutoff: 5}, prepare: outage, holders: all},
		"an outage that outlasts its grace": {plan: retention.Plan{PartialCutoff: 20}, prepare: outage, holders: []int{2}, marked: []int{0, 1}},
		"the leader does not take part": {
			prepare: deletedAnd(func(nodes []*testNode) { nodes[0].fail(takesPart, peer.ErrUnavailable) }),
			holders: all,
		},
		"a full replica still has the deleted value": {
			prepare: func(nodes []*testNode) {
				nodes[0].put(tombstone(testKey, 10))
				nodes[1].put(tombstone(testKey, 10))
				nodes[2].put(value(testKey, 5))
				nodes[2].fail(storeApply, kv.ErrFull)
			},
			holders: all,
		},
		"a replica refuses the value of another key": {
			prepare: deletedAnd(func(nodes []*testNode) {
				nodes[0].put(value("other", 10))
				nodes[1].put(value("other", 10))
				nodes[2].promise("other", 30)
			}),
		},
	} {
		runCluster(t, name, test.setup, func(t *testing.T, c *cluster) {
			test.prepare(c.nodes)
			plan := test.plan
			plan.Cutoff = 20
			_, err := c.nodes[0].Collect(t.Context(), plan)
			must(t, err)
			c.checkHolders(testKey, test.holders)
			var marked []int
			for i, n := range c.nodes {
				if _, mark := n.saved(); mark > 0 {
					marked = append(marked, i)
				}
			}
			if !slices.Equal(marked, test.marked) {
				t.Errorf("nodes %v are marked, want %v", marked, test.marked)
			}
		})
	}
}

func TestHoldThatBeginsDuringAPassStopsItsPurge(t *testing.T) {
	t.Parallel()
	runCluster(t, "restore", setup{}, func(t *testing.T, c *cluster) {
		for _, n := range c.nodes[:spare] {
			n.put(tombstone(testKey, 10))
		}
		leader := c.nodes[0]
		policy, err := retention.New(t.Context(), retention.Config{
			Self:    &member.Self{ID: leader.member.Storage, Keeper: leader.Ring, Peers: leader.Peers},
			Replica: leader.Replica, Grace: retention.Defaults(), Now: leader.Clock.Now, Passed: leader.Clock.Now,
		})
		must(t, err)
		c.nodes[1].disk.hook(answerDigests, func() error {
			policy.HoldForRestore()
			return nil
		})
		time.Sleep(10 * time.Second) // A pass is then due on the fake clock.
		must(t, policy.Step(t.Context(), leader.Collect))
		c.checkHolders(testKey, []int{0, 1, 2})
	})
}
