package txnmodel

import (
	"context"
	"encoding/json"
	"errors"
	"math/bits"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/nodetest"
	engine "github.com/thunderdb/thunderdb/txn"
)

var nodeNames = []string{"n1", "n2", "n3"}

// A fault hits an executor that is about to take a step. The zero fault does nothing.
type fault struct {
	step  engine.Step
	crash bool // otherwise its node is paused until a rival has taken over
}

// cluster is three simulated nodes that run real executors, under a workload within the model's bounds.
type cluster struct {
	*nodetest.Cluster
	recorder
	processes sync.Map // the latest *process by name

	// turn is held during a transaction, because a batch of the model has one request.
	turn    chan struct{}
	writers int // transactions that may have committed; guarded by turn

	trap    atomic.Pointer[trap]
	victims chan string
}

type trap struct {
	step    engine.Step
	skip    atomic.Int32
	release chan struct{}
}

type process struct {
	layer   *engine.Layer
	storage engine.Substrate
}

// nodeLayer completes a node.TransactionLayer for a node that runs no bulk loads and no scans.
type nodeLayer struct{ *engine.Layer }

func (nodeLayer) ClientRequests() int64               { return 0 }
func (nodeLayer) FindSlowPeersWith(func(string) bool) {}

// runCluster runs random clients while faults hit one after another, and returns the trace.
func runCluster(t *testing.T, seed uint64, faults ...fault) (recorded trace) {
	nodetest.Bubble(t, func(t *testing.T) {
		c := &cluster{turn: make(chan struct{}, 1), victims: make(chan string)}
		c.Cluster = nodetest.New(t, nodetest.Options{Nodes: nodeNames, Partitions: 4, Seed: seed}.With(c.extend))
		for _, name := range nodeNames {
			c.Await("transactions on "+name, c.process(name).layer.Enabled)
		}
		first := c.process(nodeNames[0])
		for k, v := range twoStrings {
			if r := first.do(t.Context(), plainOp(set(1<<k, v.N))); r.Err != nil {
				t.Fatal(r.Err)
			}
		}
		if _, err := first.transact(t.Context(), Op{Kind: Txn}); err != nil { // starts the first executor
			t.Fatal(err)
		}
		start := c.now()
		var clients sync.WaitGroup
		for client := range maxClients {
			clients.Go(func() { c.runClient(t.Context(), client, rand.New(rand.NewPCG(seed, uint64(client)))) })
		}
		finished := make(chan struct{})
		go func() {
			clients.Wait()
			c.Pass(2 * time.Second) // for the last write-backs
			close(finished)
		}()
		c.inject(faults, rand.New(rand.NewPCG(seed, maxClients)), finished)
		<-finished
		for k := range numKeys {
			c.plain(t.Context(), c.process(nodeNames[0]), call{client: -1, op: get(1 << k)})
		}
		recorded = c.since(start)
	})
	return recorded
}

func (c *cluster) extend(cfg *node.Config) func(context.Context, *node.Node) func() {
	name := cfg.Name
	layer := engine.New(engine.Config{
		Programs: map[string]engine.Program{"op": runOp}, Functions: map[string]kv.Func{"incr": increment},
		Step: func(step engine.Step) {
			if t := c.trap.Load(); t != nil && t.step == step && t.skip.Add(-1) < 0 && c.trap.CompareAndSwap(t, nil) {
				c.victims <- name
				<-t.release
			}
		},
	})
	cfg.Functions = layer.Functions()
	return func(ctx context.Context, n *node.Node) func() {
		p := &process{layer, n.Attach(nodeLayer{layer})}
		layer.Attach(&recordedNode{Substrate: p.storage, recorder: &c.recorder, killed: ctx.Err})
		c.processes.Store(name, p)
		var running sync.WaitGroup
		running.Go(func() { layer.Run(ctx) })
		return running.Wait
	}
}

func (c *cluster) process(name string) *process {
	p, _ := c.processes.Load(name)
	return p.(*process)
}

// inject returns after the last fault, or once the clients have finished without reaching one.
func (c *cluster) inject(faults []fault, random *rand.Rand, finished <-chan struct{}) {
	for i, f := range faults {
		t := &trap{step: f.step, release: make(chan struct{})}
		if i == 0 {
			t.skip.Store(random.Int32N(2))
		}
		c.trap.Store(t)
		var victim string
		select {
		case victim = <-c.victims:
		case <-finished:
			if c.trap.CompareAndSwap(t, nil) {
				return
			}
			victim = <-c.victims
		}
		if f.crash {
			c.Kill(victim)
			close(t.release)
			c.Restart(victim)
			continue
		}
		c.Pause(victim)
		c.Pass(2*time.Second + time.Duration(random.Int64N(int64(2*time.Second))))
		c.Resume(victim)
		close(t.release)
		c.Pass(time.Second)
	}
}

// runClient stops at an unknown outcome, because a client of the model has one request at a time.
// Client 0 runs transactions, and the others plain operations.
func (c *cluster) runClient(ctx context.Context, client int, random *rand.Rand) {
	// Clients act in rounds, so that they meet within a batch and on both sides of a write-back.
	round := time.NewTicker(700 * time.Millisecond)
	defer round.Stop()
	for range maxOps {
		if random.IntN(4) > 0 {
			<-round.C
		}
		c.Pass(time.Duration(random.Int64N(int64(12 * time.Millisecond))))
		k, keys, n := Keys(1<<random.IntN(numKeys)), 1+Keys(random.IntN(3)), uint8(random.Uint32())
		choices := []Op{set(k, n), set(k, n), del(k), get(k), incr(k)}
		if client == 0 {
			write := Op{Kind: Txn, Reads: Keys(random.IntN(4)), Writes: keys, Value: str(n)}
			choices = []Op{write, write, write, pop(keys), read(keys)}
		}
		q, live := call{kind: request, client: client, op: choices[random.IntN(len(choices))]}, c.Live()
		p := c.process(live[random.IntN(len(live))])
		if p.layer.Enabled() != nil {
			continue
		}
		err := error(claim.ErrClaimed)
		if client > 0 {
			err = c.plain(ctx, p, q)
		}
		if errors.Is(err, claim.ErrClaimed) {
			err = c.transaction(ctx, p, q)
		}
		if err != nil {
			return
		}
	}
}

// plain runs an operation on its key's replicas. It returns claim.ErrClaimed if that needs the executor.
func (c *cluster) plain(ctx context.Context, p *process, q call) error {
	q.begin, q.key = c.now(), bits.TrailingZeros8(uint8(q.op.Reads|q.op.Writes))
	r := p.do(ctx, plainOp(q.op))
	switch {
	case errors.Is(r.Err, claim.ErrClaimed):
		return r.Err
	case q.op.Kind == Get && r.Err != nil && !errors.Is(r.Err, kv.ErrNotFound):
		return nil
	case q.op.Kind == Get:
		q.value, q.claim = parseResult(&r)
		if claim.Is(&r.Entry) || q.kind != request {
			c.add(call{kind: keyRead, begin: q.begin, key: q.key, value: q.value, claim: q.claim}, nil)
			return claim.ErrClaimed
		}
		q.result[q.key], r.Err = q.value, nil
	case q.op.Kind == Incr && r.Err == nil && len(r.Entry.Value) > 0:
		q.result[q.key] = str(r.Entry.Value[0])
	}
	c.add(q, r.Err)
	return r.Err
}

// transaction runs an operation at the executor, unless the model's journal is full.
func (c *cluster) transaction(ctx context.Context, p *process, q call) (err error) {
	c.turn <- struct{}{}
	defer func() { <-c.turn }()
	switch { // to the equivalent transaction
	case q.op.Kind == Incr:
		q.op.Kind, q.op.Value = Txn, str(1)
	case q.op.Kind == Set && q.op.Value.Type == Absent:
		q.op.Kind = Pop
	case q.op.Kind < Incr:
		q.op.Kind = Txn
	}
	if q.op.Writes != 0 {
		c.writers++
		if c.writers > maxCommits {
			return nil
		}
	}
	q.begin = c.now()
	q.result, err = p.transact(ctx, q.op)
	c.add(q, err)
	if err != nil {
		c.Pass(time.Second) // an executor may still have it
	}
	return err
}

func (p *process) do(ctx context.Context, op kv.Op) kv.Result {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	return p.storage.DoAll(ctx, []kv.Op{op})[0]
}

func (p *process) transact(ctx context.Context, op Op) (result values, err error) {
	encoded, _ := json.Marshal(op)
	answer, err := p.layer.Do(ctx, engine.Request{Program: "op", Args: [][]byte{encoded}})
	if err != nil {
		return result, err
	}
	return result, json.Unmarshal(answer, &result)
}

func plainOp(op Op) kv.Op {
	e := kv.Entry{Key: []byte(keyNames[bits.TrailingZeros8(uint8(op.Reads|op.Writes))])}
	switch {
	case op.Kind == Get:
		return kv.Op{Verb: kv.Get, Entry: e}
	case op.Kind == Incr:
		return kv.Op{Verb: kv.Update, Entry: e, Change: &kv.Change{Func: "incr"}}
	case op.Value.Type == Absent:
		return kv.Op{Verb: kv.Delete, Entry: e, Blind: true}
	}
	written := newEntry(op.Value.N)
	written.Key = e.Key
	return kv.Op{Verb: kv.Put, Entry: written, Blind: true}
}

// increment answers with the old value.
func increment(old *kv.Entry, _ [][]byte, _ int64) (next *kv.Entry, answer []byte, err error) {
	if old == nil {
		return new(newEntry(1)), nil, nil
	}
	v, _ := parseEntry(old)
	return new(newEntry(v.N + 1)), []byte{v.N}, nil
}

// runOp is the program that runs an Op.
func runOp(tx *engine.Tx, args [][]byte) ([]byte, error) {
	var op Op
	if err := json.Unmarshal(args[0], &op); err != nil {
		return nil, err
	}
	var before values
	for k, name := range keyNames {
		if (op.Reads | op.Writes).has(k) {
			before[k], _ = parseEntry(tx.Entry([]byte(name)))
		}
	}
	after, result, written := op.apply(before)
	for k, name := range keyNames {
		switch {
		case !written.has(k):
		case after[k].Type == Absent:
			tx.Delete([]byte(name))
		default:
			tx.Set([]byte(name), newEntry(after[k].N))
		}
	}
	return json.Marshal(result)
}
