package topology

import (
	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/node/internal/planner"
)

// ChangeOptions modify a change that an operator requests.
type ChangeOptions struct {
	// IgnoreSpace begins the change even if the members lack space for it. Otherwise it fails with kv.ErrFull.
	IgnoreSpace bool
}

// logRisks logs the warnings of a change that was decided.
func logRisks(logger hclog.Logger, p *planner.Proposal) {
	if short := p.Shortage(); short != nil {
		logger.Warn("starting a topology change that does not fit", "reason", short.Figures)
	}
	// The second member of a new cluster is no cause for alarm.
	if p.Before.Nodes == 0 && p.After.Nodes == 0 && len(p.Record.Members) < p.Record.Replicas {
		return
	}
	for _, warning := range p.Warnings {
		logger.Warn("the new topology needs attention", "version", p.Record.Version, "reason", warning)
	}
}
