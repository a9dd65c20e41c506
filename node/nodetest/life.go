package nodetest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/kv/memorykv"
	"github.com/thunderdb/thunderdb/node"
)

// life is one simulated process of a node. Each restart creates a new life.
type life struct {
	name    string
	boot    uint64
	host    *Host
	pool    *pool
	store   *store
	node    *node.Node
	program program
	clients context.Context // canceled when clients can no longer reach the process
	hangUp  context.CancelFunc
	stop    context.CancelFunc // cancels Run
	killed  atomic.Bool        // set by bury
	done    chan struct{}      // closed when Run has returned
	err     error              // the result of Run, valid once done is closed

	mu     sync.Mutex     // guards closed, and calls of asking.Add
	closed bool           // New clients are refused.
	asking sync.WaitGroup // client requests in flight
}

// enter registers a client request, or returns false if the process no longer accepts any. On success, the
// caller must call asking.Done when the request finishes.
func (l *life) enter() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed || l.clients.Err() != nil {
		return false
	}
	l.asking.Add(1)
	return true
}

// accepts reports whether the process still takes new clients.
func (l *life) accepts() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return !l.closed && l.clients.Err() == nil
}

// refuseClients makes enter fail from now on.
func (l *life) refuseClients() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.closed = true
}

// life returns the last process of a node.
func (c *Cluster) life(name string) *life {
	c.mu.Lock()
	defer c.mu.Unlock()
	l := c.lives[name]
	if l == nil {
		c.t.Helper()
		c.t.Fatalf("no node %q was ever started", name)
	}
	return l
}

// Start starts a node with its existing store, or with a new one if it has none. It does not wait for the node
// to become ready.
func (c *Cluster) Start(name string) *node.Node {
	c.t.Helper()
	l, err := c.start(name)
	if err != nil {
		c.t.Fatalf("start %s: %v", name, err)
	}
	return l.node
}

func (c *Cluster) start(name string) (*life, error) {
	c.event("fault: %s starts", name)
	c.founder = cmp.Or(c.founder, name)
	memory, boot, err := c.prepare(name)
	if err != nil {
		return nil, err
	}
	l := &life{
		name: name, boot: boot,
		host: c.net.Host(name),
		store: &store{
			name: name, trace: c.net.trace, disk: c.diskOf(name), applied: c.opts.applied, shares: c.opts.shares,
			Store: memory, lasts: !c.opts.Forgetful, saveTime: &c.saveTime, syncs: c.opts.syncTime, nonBlocking: c.opts.nonBlocking,
			capacity: func() int64 { return c.machineOf(name).capacity },
			fail:     func() error { return c.failing(name) },
			hanging:  func() *hang { return c.hanging(name) }, gone: make(chan struct{}),
		},
		done: make(chan struct{}),
	}
	l.store.index = c.newIndex(l)
	c.addSummaries(l)
	l.pool = c.gossip.join(name, c.facts(l), time.Now())
	l.clients, l.hangUp = context.WithCancel(context.Background())
	ctx, stop := context.WithCancel(context.Background())
	l.stop = stop
	l.program, err = c.newProgram(ctx, l)
	if err != nil {
		c.gossip.crash(l.pool)
		l.host.Crash()
		l.hangUp()
		stop()
		return nil, err
	}
	listener := l.host.Listen()
	c.mu.Lock()
	c.lives[name] = l
	c.members[name] = true
	c.mu.Unlock()
	c.running.Go(func() {
		defer close(l.done)
		l.err = l.program.run(ctx, listener)
		if ctx.Err() != nil || l.killed.Load() {
			return
		}
		if c.isMember(name) && !errors.Is(l.err, node.ErrRemoved) { // see Reset
			c.t.Errorf("%s has ended by itself: %v", name, l.err)
		}
		c.bury(l)
	})
	return l, nil
}

// prepare returns the store and boot ID for a new process of a node. It fails if the node is still running.
func (c *Cluster) prepare(name string) (memory *memorykv.Store, boot uint64, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if last := c.lives[name]; last != nil && last.clients.Err() == nil {
		return nil, 0, fmt.Errorf("%s runs", name)
	}
	if c.stores[name] == nil || c.opts.Forgetful {
		opts := memorykv.Options{Partitions: c.opts.Partitions, MaxBytes: c.opts.MaxMemory, Eviction: cmp.Or(c.opts.Eviction[name], c.opts.Eviction[""])}
		if c.stores[name], err = memorykv.New(opts); err != nil {
			return nil, 0, err
		}
	}
	c.boots++
	return c.stores[name], c.boots, nil
}

func (c *Cluster) isMember(name string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.members[name]
}

// Kill crashes a node, like kill -9. It does not wait for the node's goroutines, but they can no longer use the
// network or the store.
func (c *Cluster) Kill(name string) {
	c.t.Helper()
	c.event("fault: %s is killed", name)
	c.bury(c.life(name))
	c.net.Resume(name)
}

// bury disconnects a process from its clients, its store, the network and gossip, and then cancels it.
func (c *Cluster) bury(l *life) {
	l.killed.Store(true) // This comes first, so that the errors of its goroutines are expected.
	l.hangUp()
	l.store.kill()
	l.host.Crash()
	c.gossip.crash(l.pool)
	l.stop()
}

// Stop shuts a node down gracefully, like SIGTERM. The node refuses new clients, finishes the requests in
// flight, and announces its departure by gossip.
func (c *Cluster) Stop(name string) {
	c.t.Helper()
	c.event("fault: %s is asked to shut down", name)
	l := c.life(name)
	l.program.shutDown()
	c.Await(name+" to end", l.ended)
	c.gossip.goodbye(l.pool, time.Now())
	c.Kill(name)
}

// Restart starts a stopped or killed node again with its existing store.
func (c *Cluster) Restart(name string) *node.Node {
	c.t.Helper()
	c.life(name)
	return c.Start(name)
}

// Wipe kills a node if it is running, and restarts it with an empty store.
func (c *Cluster) Wipe(name string) *node.Node {
	c.t.Helper()
	c.event("fault: %s loses its store", name)
	if c.life(name).clients.Err() == nil {
		c.Kill(name)
	}
	c.mu.Lock()
	delete(c.stores, name)
	c.mu.Unlock()
	return c.Start(name)
}

// ended returns nil once the node's Run has returned.
func (l *life) ended() error {
	select {
	case <-l.done:
		return nil
	default:
		return errors.New("it still runs")
	}
}

// AwaitEnd waits until a node exits on its own, and returns the error from its Run method.
func (c *Cluster) AwaitEnd(name string) error {
	c.t.Helper()
	l := c.life(name)
	c.Await(name+" to end by itself", l.ended)
	return l.err
}

// Reset empties the store of a stopped node with [node.Reset] and restarts the node, as a server does after
// [node.ErrRemoved].
func (c *Cluster) Reset(name string) *node.Node {
	c.t.Helper()
	if err := node.Reset(c.t.Context(), c.Store(name), name, c.opts.Partitions); err != nil {
		c.t.Fatalf("reset %s: %v", name, err)
	}
	return c.Start(name)
}

// Join starts a new node, and waits until it is in the ring.
func (c *Cluster) Join(name string) *node.Node {
	c.t.Helper()
	n := c.Start(name)
	c.AwaitSettled()
	return n
}

// Leave decommissions a node, and stops it once it has left the ring. It returns the error from
// [node.Node.Leave] or from ctx.
func (c *Cluster) Leave(ctx context.Context, name string) error {
	c.t.Helper()
	c.event("fault: %s is asked to leave", name)
	n := c.Node(name)
	c.setMember(name, false) // The node may exit on its own as soon as it has left.
	if err := n.Leave(ctx, node.ChangeOptions{}); err != nil {
		c.setMember(name, true)
		return err
	}
	select {
	case <-n.Left():
	case <-ctx.Done():
		return ctx.Err()
	}
	c.Stop(name)
	return nil
}

// Forget removes the member name from the ring by calling [node.Node.Forget] on the node named by through.
func (c *Cluster) Forget(ctx context.Context, through, name string, force bool) error {
	c.t.Helper()
	c.event("fault: %s is asked to forget %s, force=%t", through, name, force)
	c.setMember(name, false)
	if err := c.Node(through).Forget(ctx, name, force, node.ChangeOptions{}); err != nil {
		c.setMember(name, true)
		return err
	}
	return nil
}

func (c *Cluster) setMember(name string, is bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.members[name] = is
}

// Pause suspends a node, like SIGSTOP, except that its timers still fire.
func (c *Cluster) Pause(name string) { c.net.Pause(c.life(name).name) }

// Resume continues a paused node, like SIGCONT.
func (c *Cluster) Resume(name string) { c.net.Resume(c.life(name).name) }

// Partition creates a network partition that silently drops all packets between the groups.
func (c *Cluster) Partition(groups ...[]string) { c.net.Partition(Stall, groups...) }

// Heal removes all network partitions, firewall rules and packet limits.
func (c *Cluster) Heal() { c.net.Heal() }

// end kills all nodes.
func (c *Cluster) end() {
	c.mu.Lock()
	names := slices.Collect(maps.Keys(c.lives))
	c.mu.Unlock()
	for _, name := range names {
		c.Kill(name)
	}
}
