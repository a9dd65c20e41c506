package nodetest

import (
	"context"

	"github.com/thunderdb/thunderdb/node"
)

// An Extension adds a component to each process of a cluster. It is called with the node's
// configuration, which it may change. The function that it returns is called before the node runs;
// its ctx is canceled when the process stops or is killed. The node is closed after wait has returned.
type Extension func(*node.Config) (start func(ctx context.Context, n *node.Node) (wait func()))

// With returns options for a cluster whose processes run an extension.
func (o Options) With(extension Extension) Options {
	o.extend = func(l *life, cfg *node.Config) layer { return &extended{life: l, begin: extension(cfg)} }
	return o
}

type extended struct {
	life         *life
	begin        func(context.Context, *node.Node) func()
	cancel, wait func()
}

func (e *extended) start() {
	ctx, cancel := context.WithCancel(e.life.clients)
	e.cancel = cancel
	e.wait = e.begin(ctx, e.life.node)
}

func (e *extended) stop() {
	e.cancel()
	e.wait()
}
