package topology

import (
	"context"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/node/internal/planner"
)

type ignoreSpaceKey struct{}

// IgnoreSpace returns a context under which a requested change begins even if the members lack space for it.
func IgnoreSpace(ctx context.Context) context.Context {
	return context.WithValue(ctx, ignoreSpaceKey{}, true)
}

// IgnoresSpace reports whether ctx comes from [IgnoreSpace].
func IgnoresSpace(ctx context.Context) bool { return ctx.Value(ignoreSpaceKey{}) != nil }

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
