package nodetest

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
)

// clients is a group of background clients. Both Load and Recorder are built on it.
type clients struct {
	c       *Cluster
	number  uint64   // gives the group its own keys and random sequences
	nodes   []string // the nodes to contact, or nil for all live nodes
	every   time.Duration
	ctx     context.Context // canceled to stop the clients
	cancel  context.CancelFunc
	working sync.WaitGroup
}

func (c *Cluster) newClients(nodes []string, every time.Duration) *clients {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.loads++
	cs := &clients{c: c, number: c.loads, nodes: nodes, every: every}
	cs.ctx, cs.cancel = context.WithCancel(c.t.Context())
	return cs
}

// dice returns a random number generator for one client, derived from the cluster's seed.
func (cs *clients) dice(client int) *rand.Rand {
	return rand.New(rand.NewPCG(cs.c.opts.Seed, cs.number<<16|uint64(client)))
}

// start launches a client goroutine that calls step repeatedly, with random pauses.
func (cs *clients) start(dice *rand.Rand, step func(context.Context)) {
	cs.working.Add(1)
	cs.c.running.Go(func() {
		defer cs.working.Done()
		for pause := time.Duration(0); sleep.For(cs.ctx, pause); {
			// Stopping the clients must not cancel an operation in flight.
			step(context.WithoutCancel(cs.ctx))
			pause = time.Duration(dice.Int64N(2 * int64(cs.every)))
		}
	})
}

// stop stops the clients, and waits for their operations in flight.
func (cs *clients) stop() {
	cs.cancel()
	cs.working.Wait()
}

// node picks a random node to contact, avoiding the node named by but if there is a choice. It returns "" if no
// node is running.
func (cs *clients) node(dice *rand.Rand, but string) string {
	nodes := cs.nodes
	if nodes == nil {
		nodes = cs.c.Live()
	}
	if others := slices.DeleteFunc(slices.Clone(nodes), func(name string) bool { return name == but }); len(others) > 0 {
		nodes = others
	}
	if len(nodes) == 0 {
		return ""
	}
	return nodes[dice.IntN(len(nodes))]
}
