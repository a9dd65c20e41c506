package assembly

import (
	"cmp"
	"context"

	"github.com/thunderdb/thunderdb/httpapi"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/service"
)

// backend is a node as the client protocols need it.
type backend struct {
	*node.Node
	engines service.Engines
	process *Process
}

// Engines implements service.Node.
func (b *backend) Engines() service.Engines { return b.engines }

// Load implements httpapi.Node.
func (b *backend) Load(ctx context.Context, report func(node.Failure)) httpapi.Load {
	return b.Node.Load(ctx, report)
}

// Serves implements httpapi.Node and redisapi.Node.
func (b *backend) Serves() error { return b.process.servesClients() }

// Ready implements httpapi.Node.
func (b *backend) Ready() error { return b.process.Ready() }

// Started implements httpapi.Node.
func (b *backend) Started() error { return cmp.Or(b.Node.Started(), b.AwaitedData()) }

// Ready is [node.Node.Ready], but also fails until the cluster's initial data is loaded.
func (p *Process) Ready() error { return cmp.Or(p.Node.Ready(), p.Node.AwaitedData()) }

// runsOperations is [node.Node.Serves], but also fails while the data of an older release is being migrated.
func (p *Process) runsOperations() error { return cmp.Or(p.Node.Serves(), p.Substrate.Enabled()) }

// servesClients is runsOperations, but also fails until the cluster's initial data is loaded.
func (p *Process) servesClients() error { return cmp.Or(p.runsOperations(), p.Node.AwaitedData()) }
