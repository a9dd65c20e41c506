package nodetest

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/work"
	"github.com/thunderdb/thunderdb/internal/budget"
	"github.com/thunderdb/thunderdb/internal/data/collection"
	rediscommand "github.com/thunderdb/thunderdb/internal/engine/command"
	"github.com/thunderdb/thunderdb/internal/engine/condtxn"
	"github.com/thunderdb/thunderdb/internal/engine/fieldexpiry"
	"github.com/thunderdb/thunderdb/internal/engine/notify"
	"github.com/thunderdb/thunderdb/internal/engine/roster"
	"github.com/thunderdb/thunderdb/internal/engine/txn"
	"github.com/thunderdb/thunderdb/internal/engine/watch"
	"github.com/thunderdb/thunderdb/internal/service"
	"github.com/thunderdb/thunderdb/internal/vocab/claim"
	"github.com/thunderdb/thunderdb/internal/vocab/namespace"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/redisapi"
)

var five = []string{"n1", "n2", "n3", "n4", "n5"}

// Padded list elements make a list a tree at its fifth element, and split its first page soon after.
const inlineBytes, elementBytes = 2048, 500

// txnCluster is a cluster whose processes run the transaction layer and serve Redis clients.
type txnCluster struct {
	*Cluster
	trap trap
	// Of the attempts to run a batch, every longEvery-th moves all its requests to the background.
	longEvery, attempts atomic.Int64
	memory              atomic.Int64           // the size of each node's pool
	upgrading           atomic.Bool            // feature.LargeAnswers is not enabled
	atLevel1            atomic.Bool            // Redis clients see no feature of level 2
	stall               atomic.Int64           // how long the executor's next validation takes
	handOffStall        atomic.Int64           // how long the writes that complete the next handoff wait
	spilled             atomic.Int64           // bytes written to segments
	claimSteps, fetches atomic.Int64           // round trips of executors that claim keys, and that read their values
	gate                chan string            // see gatedProgram
	whileFrozen         atomic.Pointer[func()] // called by the next run that validates beside the batches
	mayFill             bool                   // stores or memory may run out, so commands may be refused with OOM
	processes           []*process             // all that were started, including those that have ended
}

// txnScenario runs a txnCluster in a bubble. It has three nodes unless opts names others.
func txnScenario(t *testing.T, opts Options, run func(t *testing.T, c *txnCluster)) {
	t.Helper()
	names := opts.Nodes
	if opts.Nodes = nil; names == nil {
		names = three
	}
	if opts.Partitions == 0 {
		opts.Partitions = 16
	}
	Bubble(t, func(t *testing.T) {
		c := &txnCluster{gate: make(chan string)}
		c.memory.Store(512 << 20)
		opts.extend = c.newProcess
		t.Cleanup(func() { c.checkMemoryReturned(t) }) // It runs after the cleanup of New, which ends all processes.
		c.Cluster = New(t, opts)
		for _, name := range names {
			c.Start(name)
		}
		c.AwaitSettled()
		for _, name := range names {
			c.Await("transactions on "+name, c.process(name).layer.Enabled)
		}
		run(t, c)
	})
}

// txnRounds runs a txnScenario as a parallel subtest, once for each round.
func txnRounds(t *testing.T, name string, opts Options, run func(t *testing.T, c *txnCluster)) {
	t.Helper()
	for round := range rounds(t, 1) {
		t.Run(fmt.Sprint(name, round), func(t *testing.T) {
			t.Parallel()
			txnScenario(t, opts, run)
		})
	}
}

// process is what package server adds to a node.
type process struct {
	*node.Node
	c         *txnCluster
	life      *life
	layer     *txn.Layer
	watches   *watch.Hub
	bus       *notify.Bus
	roster    *roster.Roster
	substrate node.Substrate
	port      *redisPort
	requests  *budget.Budget
	pool      *work.Pool
	memory    atomic.Int64 // unless it is 0, replaces that of the cluster
	lagging   atomic.Bool  // it is still upgrading
	done      chan struct{}
}

func (c *txnCluster) newProcess(l *life, cfg *node.Config) layer {
	p := &process{c: c, life: l, requests: budget.New(1 << 30), port: &redisPort{clients: make(chan net.Conn)}, done: make(chan struct{})}
	layerCfg := txn.Config{
		Programs: map[string]txn.Program{}, Changes: map[string]txn.Change{}, Shrinks: map[string]bool{}, Functions: redisapi.Functions(),
		Inline: collection.Limits{Soft: inlineBytes, Hard: inlineBytes}, Cache: 256 << 10, StageBytes: 2 * elementBytes, Logger: c.logger(l.name), Step: p.step,
	}
	maps.Copy(layerCfg.Functions, functions)
	layerCfg.Retain = c.opts.retain
	layerCfg.Memory = work.NewPool(func() int { return int(cmp.Or(p.memory.Load(), c.memory.Load())) })
	p.pool = layerCfg.Memory
	layerCfg.Upgraded = func() bool { return !c.upgrading.Load() && !p.lagging.Load() }
	layerCfg.ShortBytes = func() int {
		if every := c.longEvery.Load(); every > 0 && c.attempts.Add(1)%every == 0 {
			return 0
		}
		return layerCfg.Memory.SmallBytes()
	}
	layerCfg.Programs["gated"] = c.gatedProgram
	p.watches = watch.New()
	layerCfg.Committed, layerCfg.Programs[condtxn.Name] = p.watches.Committed, condtxn.Program
	p.bus = notify.NewBus(c.logger(l.name))
	rediscommand.AddNotifying(&layerCfg, p.bus)
	p.layer = txn.New(layerCfg)
	cfg.Functions = p.layer.Functions()
	cfg.Memory = budget.New(1 << 30) // Without a budget, the node's Close has no memory to check.
	c.mu.Lock()
	defer c.mu.Unlock()
	c.processes = append(c.processes, p)
	return p
}

// checkMemoryReturned fails the test if a process that has ended still holds a lease. That includes killed processes,
// whose goroutines unwind as after any other error.
func (c *txnCluster) checkMemoryReturned(t *testing.T) {
	synctest.Wait()
	for _, p := range c.processes {
		if used := p.pool.Stats().Used; used != 0 {
			t.Errorf("%s (boot %d) has ended with %d bytes leased from its pool", p.life.name, p.life.boot, used)
		}
		if used := p.requests.Used(); used != 0 {
			t.Errorf("%s (boot %d) has ended with %d bytes of request memory taken", p.life.name, p.life.boot, used)
		}
	}
}

// Engines implements service.Assembled.
func (p *process) Engines() service.Engines {
	return service.Engines{Watches: p.watches, Notifications: p.bus, Transactions: p.layer, Roster: p.roster}
}

func (p *process) start() {
	p.Node = p.life.node
	p.substrate = p.Attach(p.layer)
	p.layer.Attach(trappedSubstrate{p.substrate, p})
	sweeper := fieldexpiry.New(p.Node, p.substrate, nil, p.c.opts.Partitions, 1<<20)
	sweeper.Overdue = p.watches.FieldExpired
	if p.c.opts.sweeps {
		p.ObserveStore(sweeper.Observe)
	}
	p.watches.Attach(p.AttachWatches(p.watches))
	p.bus.Attach(p.AttachNotifications(p.bus))
	if p.c.opts.roster {
		p.roster = roster.New()
		p.roster.Attach(p.Node)
	}
	p.port.closed, p.port.close = context.WithCancel(p.life.clients)
	server := redisapi.New(redisapi.Config{Memory: p.requests, Now: p.Now, Drain: time.Second, Connections: p.c.opts.redisConnections}, p, p.c.logger(p.life.name))
	ctx, stopLayer := context.WithCancel(p.life.clients)
	p.c.running.Go(func() {
		defer close(p.done)
		var notifying sync.WaitGroup
		defer notifying.Wait()
		notifying.Go(func() { _ = p.bus.Run(ctx) })
		if p.c.opts.sweeps {
			notifying.Go(func() { _ = sweeper.Run(ctx) })
		}
		served := make(chan error, 1)
		go func() {
			defer stopLayer()
			err := server.Serve(p.port.closed, p.port)
			p.port.close()
			p.watches.Run(p.port.closed)
			served <- err
		}()
		if err := p.layer.Run(ctx); err != nil {
			p.c.t.Error(err)
		}
		<-served // its error only says that the port was closed
	})
}

func (p *process) stop() {
	p.port.close()
	<-p.done
}

func (c *txnCluster) process(name string) *process { return c.life(name).layer.(*process) }

// executor is executorOf journal 0.
func (c *txnCluster) executor() string {
	c.t.Helper()
	return c.executorOf(0)
}

// executorOf waits until exactly one live node is a journal's executor, and returns its name.
func (c *txnCluster) executorOf(j claim.Journal) string {
	c.t.Helper()
	var found []string
	c.Await("one executor", func() error {
		found = nil
		for _, name := range c.Live() {
			if slices.Contains(c.process(name).layer.Stats().Journals, j) {
				found = append(found, name)
			}
		}
		if len(found) != 1 {
			return fmt.Errorf("the executors are %v", found)
		}
		return nil
	})
	return found[0]
}

// stored returns the keys of the stored entries that match, without involving the executor.
func (c *txnCluster) stored(db int, match func(*kv.Entry) bool) (keys []string, err error) {
	ctx, cancel := context.WithTimeout(c.t.Context(), c.opts.Timeout)
	defer cancel()
	for req := (node.ListRequest{DB: db, Limit: 1000}); ; {
		page, err := c.process(c.Live()[0]).substrate.List(ctx, req)
		for i := range page.Entries {
			if e := &page.Entries[i].Entry; match(e) {
				keys = append(keys, string(e.Key))
			}
		}
		if req.Cursor = page.Cursor; err != nil || page.Complete {
			return keys, err
		}
	}
}

func (c *txnCluster) awaitNone(what string, db int, match func(*kv.Entry) bool) {
	c.t.Helper()
	err := c.await(compareEvery, func() error {
		keys, err := c.stored(db, match)
		if len(keys) > 0 {
			return fmt.Errorf("%d remain: %q", len(keys), keys[:min(len(keys), 5)])
		}
		return err
	})
	if err != nil {
		c.t.Fatalf("waited for all %s to be removed: %v", what, err)
	}
}

func (c *txnCluster) awaitNoClaims() {
	c.t.Helper()
	c.awaitNone("claims", node.AllDatabases, claim.Is)
}

// awaitNoPages waits until the journals' heads are all that is left of transactions.
func (c *txnCluster) awaitNoPages() {
	c.t.Helper()
	c.awaitNone("pages and segments", int(namespace.Internal), func(e *kv.Entry) bool {
		return bytes.HasPrefix(e.Key, []byte("txn/")) && !bytes.HasPrefix(e.Key, []byte(claim.HeadName))
	})
}
