package nodetest

import (
	"testing"

	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/internal/forecast"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

func TestPreviewConfirmationAndStatusAgreeOnTheSize(t *testing.T) {
	t.Parallel()
	Bubble(t, func(t *testing.T) {
		o := newOperator(t, 4, Options{Seed: 1, Partitions: 64})
		o.write("before", 512)
		n := o.c.Node("n1")
		preview := func(change topology.Intent) forecast.Total {
			f, err := n.Preview(t.Context(), change)
			must(t, err)
			return forecast.Sum(f.Nodes)
		}
		expect := func(what string, got, want, tolerance int64) {
			if want == 0 || got < want-tolerance || got > want+tolerance {
				t.Errorf("%s has %d bytes, and the preview %d", what, got, want)
			}
		}
		layout, err := n.PlanLayout(t.Context(), ring.Scattered)
		must(t, err)
		expect("the layout's plan", layout.BytesToCopy, preview(topology.Intent{Layout: new(ring.Scattered)}).Receives, 0)
		fewer, err := n.PlanReplicas(t.Context(), 2)
		must(t, err)
		expect("the plan for 2 replicas", fewer.BytesToFree, preview(topology.Intent{Replicas: 2}).Frees, 0)
		more, err := n.PlanReplicas(t.Context(), 4)
		must(t, err)
		want := preview(topology.Intent{Replicas: 4}).Receives
		expect("the plan for 4 replicas", more.BytesToCopy, want, 0)

		must(t, n.SetReplicas(t.Context(), 4, node.ChangeOptions{}))
		o.kill("n4", false) // The rebalance waits for it.
		// During a rebalance, a store's partitions count as equally large.
		expect("the status", o.status("n1").Change.BytesToMove, want, want/20)
	})
}
