package nodetest

import (
	"context"
	"net"
	"time"

	"github.com/thunderdb/thunderdb/node"
)

// program is what a process runs. It is a bareNode, unless Options.assemble supplies another one.
type program interface {
	// run serves until ctx is canceled or the node exits. The node is closed when it returns.
	run(ctx context.Context, peers net.Listener) error
	// shutDown does what SIGTERM does.
	shutDown()
}

// layer is what a bareNode runs on top of its node.
type layer interface {
	// start is called before the node runs.
	start()
	// stop returns when the layer no longer uses the node. It may be called more than once.
	stop()
}

// bareNode is a node without the engines and client protocols, for tests of replication.
type bareNode struct {
	life  *life
	layer layer // It may be nil.
}

// newBareNode sets l.node, and returns its program.
func (c *Cluster) newBareNode(ctx context.Context, l *life, cfg node.Config) (_ program, err error) {
	cfg.Ring.Founder = l.name == c.founder
	cfg.Ring.FoundingWait = c.opts.FoundingWait
	cfg.Ring.Replicas = c.opts.Replicas
	b := &bareNode{life: l}
	if c.opts.extend != nil {
		b.layer = c.opts.extend(l, &cfg)
	}
	l.node, err = node.New(ctx, cfg, l.store, l.pool, c.logger(l.name))
	if err != nil {
		return nil, err
	}
	c.gossip.open(l.pool)
	if b.layer != nil {
		b.layer.start()
	}
	return b, nil
}

func (b *bareNode) run(ctx context.Context, peers net.Listener) error {
	err := b.life.node.Run(ctx, peers)
	// Close requires that all calls have returned. They get a second, as the node's own work does.
	late := time.AfterFunc(time.Second, b.life.hangUp)
	b.drainClients()
	late.Stop()
	b.life.node.Close()
	return err
}

func (b *bareNode) shutDown() {
	b.life.node.Stopping()
	b.drainClients()
	b.life.stop()
}

// drainClients refuses new clients, and waits until the layer and the current clients have finished.
func (b *bareNode) drainClients() {
	b.life.refuseClients()
	if b.layer != nil {
		b.layer.stop()
	}
	b.life.asking.Wait()
}
