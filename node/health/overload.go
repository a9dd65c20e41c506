package health

import (
	"github.com/thunderdb/thunderdb/internal/vocab/backlog"
	"github.com/thunderdb/thunderdb/internal/vocab/problemkind"
	"github.com/thunderdb/thunderdb/internal/vocab/remedy"
)

// overloaded reports the nodes that cannot keep up with their clients. They make one problem, because requests
// queue where they arrive, and the bottleneck may be another node.
func (v *View) overloaded() []Problem {
	reports := backlog.Reports{}
	for name, st := range v.Stats {
		if st.Load != nil && st.Load.Overload != nil {
			reports[name] = *st.Load.Overload
		}
	}
	nodes := reports.Nodes()
	if len(nodes) == 0 {
		return nil
	}
	advice := "Send fewer requests, and retry with backoff; `thunderdb top` shows the commands and clients. "
	if len(nodes) < len(v.Stats) {
		advice += "Check that clients are spread over all nodes. "
	}
	// A join is not advised now, because its rebalance adds load first.
	advice += "If this recurs, give the nodes more CPU or faster disks, or add nodes after the peak."
	p := Problem{Kind: problemkind.Overloaded, State: Degraded, What: reports.Describe(), Advice: remedy.Manual(remedy.ReduceLoad, advice, nodes...)}
	if len(nodes) == 1 {
		p.Node = nodes[0]
	}
	return []Problem{p}
}
