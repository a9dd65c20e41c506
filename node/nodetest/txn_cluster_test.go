package nodetest

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/claim"
	"github.com/thunderdb/thunderdb/internal/collection"
	rediscommand "github.com/thunderdb/thunderdb/internal/command"
	"github.com/thunderdb/thunderdb/internal/condtxn"
	"github.com/thunderdb/thunderdb/internal/namespace"
	"github.com/thunderdb/thunderdb/internal/txn"
	"github.com/thunderdb/thunderdb/internal/watch"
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
		c := &txnCluster{}
		opts.extend = c.newProcess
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
	substrate node.Substrate
	port      *redisPort
	done      chan struct{}
}

func (c *txnCluster) newProcess(l *life, cfg *node.Config) layer {
	p := &process{c: c, life: l, port: &redisPort{clients: make(chan net.Conn)}, done: make(chan struct{})}
	layerCfg := txn.Config{
		Programs: map[string]txn.Program{}, Changes: map[string]txn.Change{}, Shrinks: map[string]bool{}, Functions: redisapi.Functions(),
		Inline: collection.Limits{Soft: inlineBytes, Hard: inlineBytes}, Cache: 256 << 10, Logger: c.logger(l.name), Step: p.step,
	}
	p.watches = watch.New()
	layerCfg.Committed, layerCfg.Programs[condtxn.Name] = p.watches.Committed, condtxn.Program
	rediscommand.AddTo(&layerCfg)
	p.layer = txn.New(layerCfg)
	cfg.Functions = p.layer.Functions()
	return p
}

// Transactions is for txn.Of.
func (p *process) Transactions() *txn.Layer { return p.layer }

func (p *process) start() {
	p.Node = p.life.node
	p.substrate = p.Attach(p.layer)
	p.layer.Attach(trappedSubstrate{p.substrate, p})
	p.watches.Attach(p.AttachWatches(p.watches))
	p.port.closed, p.port.close = context.WithCancel(p.life.clients)
	server := redisapi.New(redisapi.Config{Now: p.Now, Drain: time.Second}, p, p.c.logger(p.life.name))
	ctx, stopLayer := context.WithCancel(p.life.clients)
	p.c.running.Go(func() {
		defer close(p.done)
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

// executor waits until exactly one live node is the executor, and returns its name.
func (c *txnCluster) executor() string {
	c.t.Helper()
	var found []string
	c.Await("one executor", func() error {
		found = nil
		for _, name := range c.Live() {
			if c.process(name).layer.Stats().Executor {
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

// awaitNoPages waits until the journal's head is all that is left of transactions.
func (c *txnCluster) awaitNoPages() {
	c.t.Helper()
	c.awaitNone("pages and segments", int(namespace.Internal), func(e *kv.Entry) bool {
		return bytes.HasPrefix(e.Key, []byte("txn/")) && string(e.Key) != "txn/head"
	})
}
