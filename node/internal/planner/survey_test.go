package planner

import (
	"fmt"
	"slices"
	"testing"

	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/ring"
)

// Two replicas of one partition are down, and a third member that shares no partition with them.
func TestMissingQuorumBlocksOnlyItsReplicasInALargeCluster(t *testing.T) {
	t.Parallel()
	for size, wantThird := range map[int]bool{149: false, 150: true} {
		rec := ring.Record{Version: 1, Cluster: "c", Partitions: 1, Replicas: 3}
		for i := range size {
			rec.Members = append(rec.Members, ring.Member{Name: fmt.Sprint("n", i), Storage: uint64(i + 1), Weight: 1})
		}
		rings := made(t, rec)
		down := slices.Clone(rings[0].Replicas(0)[:2])
		down = append(down, slices.IndexFunc(rec.Members, func(m ring.Member) bool { return !rings[0].Holds(0, rings[0].IndexOf(m.Storage)) }))
		var nodes []membership.Node
		for at, m := range rec.Members {
			if !slices.Contains(down, at) {
				nodes = append(nodes, membership.Node{Name: m.Name, Status: membership.Alive, NodeMeta: membership.NodeMeta{Storage: m.Storage}})
			}
		}
		v := NewSurvey(rings, Nodes{View: membership.NewView(nodes)})
		for i, want := range []bool{false, false, wantThird} {
			if got := v.Removable(rec.Members[down[i]].Storage); got != want {
				t.Errorf("%d members: Removable(down[%d]) = %v", size, i, got)
			}
		}
	}
}
