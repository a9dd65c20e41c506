package coordinator_test

import (
	"context"
	"fmt"
	"iter"
	"maps"
	"net"
	"reflect"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"go.uber.org/goleak"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/budget"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/kv/memorykv"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/internal/coordinator"
	"github.com/thunderdb/thunderdb/node/topology"
)

func TestMain(m *testing.M) {
	timelimit.Relax()
	goleak.VerifyTestMain(m)
}

const partitions = 64

// cluster runs real nodes on loopback, for the tests that drive their coordinators directly.
type cluster struct {
	t        *testing.T
	replicas int
	memory   int64 // It is the size of each node's Config.Memory, or 0 for no limit.
	// configure, unless it is nil, changes each node's configuration.
	configure func(*node.Config)

	mu       sync.Mutex // It guards the fields below, and the nodes' meta and up.
	nodes    map[string]*testNode
	boots    uint64
	watchers map[chan struct{}]bool
}

// testNode is a node with its coordinator. It is also the node's gossip pool, in which all nodes see the same.
type testNode struct {
	*node.Node
	*coordinator.Coordinator
	cluster *cluster
	meta    membership.NodeMeta
	up      bool
	stop    func()
}

// newCluster returns a cluster without nodes.
func newCluster(t *testing.T, replicas int) *cluster {
	c := &cluster{t: t, replicas: replicas, nodes: map[string]*testNode{}, watchers: map[chan struct{}]bool{}}
	t.Cleanup(func() {
		for _, n := range c.running() {
			c.kill(n.Name())
		}
	})
	return c
}

// grow starts nodes with empty stores until n1 to n<count> are in the ring.
func (c *cluster) grow(count int) *cluster {
	c.t.Helper()
	for i := len(c.running()); i < count; i++ {
		c.start(fmt.Sprint("n", i+1), c.newStore())
	}
	c.awaitRing(count)
	return c
}

func (c *cluster) newStore() *memorykv.Store {
	c.t.Helper()
	store, err := memorykv.New(memorykv.Options{Partitions: partitions})
	if err != nil {
		c.t.Fatal(err)
	}
	return store
}

// start starts a node, and does not wait for it to join. The store stays open when the node stops.
func (c *cluster) start(name string, store kv.Store) *testNode {
	c.t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		c.t.Fatal(err)
	}
	cfg := node.Config{
		Name:      name,
		Ring:      topology.Config{Founder: name == "n1", Replicas: c.replicas, Partitions: partitions},
		Functions: map[string]kv.Func{"append": kv.Append},
	}
	if c.memory > 0 {
		cfg.Memory = budget.New(c.memory)
	}
	if c.configure != nil {
		c.configure(&cfg)
	}
	c.change(func() {
		c.boots++
		cfg.Boot = c.boots
	})
	n := &testNode{cluster: c, up: true}
	n.meta = membership.NodeMeta{Boot: cfg.Boot, Peer: listener.Addr().String(), Founding: cfg.Ring.Founder}
	n.Node, err = node.New(c.t.Context(), cfg, store, n, hclog.NewNullLogger())
	if err != nil {
		c.t.Fatal(err)
	}
	// Package node is public, so it has no accessor for its coordinator.
	n.Coordinator = *field[*coordinator.Coordinator](n.Node, "coordinator")

	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	n.stop = func() {
		cancel()
		running.Wait()
	}
	c.change(func() { c.nodes[name] = n })
	running.Go(func() {
		defer n.Close()
		if err := n.Run(ctx, listener); err != nil {
			c.t.Errorf("%s: %v", name, err)
		}
	})
	return n
}

// field returns the address of an unexported field, which a path of names leads to. It panics unless that is a T.
func field[T any](of any, path ...string) *T { return addressOf(of, path...).Interface().(*T) }

// addressOf is field for a type that has no exported name.
func addressOf(of any, path ...string) reflect.Value {
	v := reflect.ValueOf(of)
	for _, name := range path {
		v = reflect.Indirect(v).FieldByName(name)
	}
	return reflect.NewAt(v.Type(), v.Addr().UnsafePointer())
}

// kill marks a node as down, and stops it.
func (c *cluster) kill(name string) {
	n := c.node(name)
	c.change(func() { n.up = false })
	n.stop()
}

// change calls update with mu held, and then wakes the watchers of all pools.
func (c *cluster) change(update func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	update()
	for watcher := range c.watchers {
		sleep.Wake(watcher)
	}
}

func (c *cluster) node(name string) *testNode {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.nodes[name]
}

// running returns the nodes that are up, sorted by name.
func (c *cluster) running() []*testNode {
	c.mu.Lock()
	defer c.mu.Unlock()
	var up []*testNode
	for _, name := range slices.Sorted(maps.Keys(c.nodes)) {
		if c.nodes[name].up {
			up = append(up, c.nodes[name])
		}
	}
	return up
}

// awaitRing waits until all running nodes are members of a settled ring of the given size.
func (c *cluster) awaitRing(members int) {
	c.t.Helper()
	isBehind := func(n *testNode) bool {
		s := n.state()
		isMember := s != nil && s.Confirmed && s.Self >= 0
		return !isMember || !s.Settled() || len(s.Ring.Members()) != members
	}
	c.await(func() bool { return !slices.ContainsFunc(c.running(), isBehind) })
}

func (c *cluster) await(condition func() bool) {
	c.t.Helper()
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	late := time.After(2 * time.Minute)
	for !condition() {
		select {
		case <-tick.C:
		case <-late:
			c.t.Fatal("the condition did not hold within two minutes")
		}
	}
}

// keysOf yields the keys k0, k1 and so on that a node owns.
func (c *cluster) keysOf(owner string) iter.Seq[[]byte] {
	r := c.running()[0].Ring()
	return func(yield func([]byte) bool) {
		for i := 0; ; i++ {
			key := fmt.Append(nil, "k", i)
			if r.Members()[r.Owner(key)].Name == owner && !yield(key) {
				return
			}
		}
	}
}

// keyOf returns a key that a node owns.
func (c *cluster) keyOf(owner string) (key []byte) {
	for key = range c.keysOf(owner) {
		break
	}
	return key
}

func (n *testNode) state() *topology.State { return n.Self.Keeper.State() }

// mustDo runs a client's operation, and fails the test unless it succeeds.
func (n *testNode) mustDo(op kv.Op) node.Reply {
	t := n.cluster.t
	t.Helper()
	reply := n.Do(t.Context(), &op, nil)
	if reply.Err != nil {
		t.Fatalf("%s of %q through %s: %v", op.Verb, op.Key, n.Name(), reply.Err)
	}
	return reply
}

// View implements topology.Pool.
func (n *testNode) View() *membership.View {
	n.cluster.mu.Lock()
	defer n.cluster.mu.Unlock()
	var nodes []membership.Node
	for name, other := range n.cluster.nodes {
		if n.meta.Cluster == "" && other.meta.Cluster != "" { // Every node is a seed of all others.
			n.meta.Cluster = membership.Newcomer(other.meta.Cluster)
		}
		status := membership.Joining
		switch {
		case !other.up:
			status = membership.Down
		case other.meta.Member:
			status = membership.Alive
		}
		nodes = append(nodes, membership.Node{Name: name, NodeMeta: other.meta, Status: status})
	}
	return membership.NewView(nodes)
}

// Watch implements topology.Pool.
func (n *testNode) Watch() (<-chan struct{}, func()) {
	watcher := make(chan struct{}, 1)
	n.cluster.mu.Lock()
	defer n.cluster.mu.Unlock()
	n.cluster.watchers[watcher] = true
	return watcher, func() {
		n.cluster.mu.Lock()
		defer n.cluster.mu.Unlock()
		delete(n.cluster.watchers, watcher)
	}
}

// Update implements topology.Pool.
func (n *testNode) Update(update func(*membership.NodeMeta)) error {
	n.cluster.mu.Lock()
	before := n.meta
	update(&n.meta)
	changed := n.meta != before
	n.cluster.mu.Unlock()
	if changed {
		n.cluster.change(func() {})
	}
	return nil
}

// Joined implements topology.Pool.
func (n *testNode) Joined() bool { return true }

// Keep implements topology.Pool.
func (n *testNode) Keep([]string) {}

func get(key []byte) kv.Op { return kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: key}} }

func put(key []byte, value string) kv.Op {
	return kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: key, Value: []byte(value)}}
}
