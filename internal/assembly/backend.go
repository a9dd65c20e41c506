package assembly

import (
	"context"

	"github.com/thunderdb/thunderdb/httpapi"
	"github.com/thunderdb/thunderdb/internal/service"
	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/node"
)

// backend is a node as the client protocols need it.
type backend struct {
	*node.Node
	engines service.Engines
	process *Process
}

var _ service.Assembled = (*backend)(nil)

// Engines implements service.Assembled.
func (b *backend) Engines() service.Engines { return b.engines }

// Load implements httpapi.Node.
func (b *backend) Load(ctx context.Context, report func(node.Failure)) httpapi.Load {
	return b.Node.Load(ctx, report)
}

// CheckFeature implements the optional method of service.Node.
func (b *backend) CheckFeature(level feature.Level, what string) error {
	return b.process.checkFeature(level, what)
}

// checkFeature returns an error unless the engines and clients may use a feature level.
func (p *Process) checkFeature(level feature.Level, what string) error {
	if refuse := p.cfg.Hooks.RefuseFeature; refuse != nil {
		if err := refuse(level); err != nil {
			return err
		}
	}
	return p.Node.CheckFeature(level, what)
}
