package nodetest

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/internal/testkit/simnet"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/kv/memorykv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/internal/gcrule"
)

// Options describes a cluster. The zero value of a field means its default.
type Options struct {
	Nodes    []string // that are started at once; the first one to start may found the cluster
	Replicas int      // of each key: 3
	// Seed decides all that is random. 0 means [NextSeed].
	Seed       uint64
	Partitions int           // 64
	Timeout    time.Duration // of an operation, for its client and its node: 5 s
	Detect     time.Duration // until gossip calls down what is out of reach: 3 s
	// RepairEvery is how often replicas are compared: the node's default.
	RepairEvery time.Duration
	// Grace is how long tombstones are kept: the node's default.
	Grace time.Duration
	// OutageGrace is how long they are kept for a replica that is down: the node's default.
	OutageGrace time.Duration
	// TransferRate bounds what a node fetches, in bytes a second: no bound.
	TransferRate int64
	// ReplaceAfter is how long who is new waits for members that are down, before it
	// takes their places: 0, which is never.
	ReplaceAfter time.Duration
	// FoundingWait is how long the founder looks for a cluster first: 0.
	FoundingWait time.Duration
	Patience     time.Duration // how long anything is waited for: 2 min
	// Transit is what the network does to what it delivers: half a millisecond's
	// delay, and as much jitter.
	Transit *Transit
	// Forgetful makes the stores not durable: what a node holds ends with its
	// process.
	Forgetful bool
	// MaxMemory is the capacity of each store in bytes: no limit.
	MaxMemory int64
	// Eviction holds eviction policies by node name, and under "" for all other nodes: none.
	Eviction map[string]string
	// Functions are what nodes can do to keys, beside those of this package.
	Functions map[string]kv.Func
	// Log shows what nodes log at Info and above where the test fails or is
	// verbose.
	Log bool

	// disabled is a rule of tombstone collection that all nodes ignore.
	disabled gcrule.Rule
	// damages gives the stores disks that can be damaged.
	damages bool
	// summaries gives the stores summaries, like the disk store's.
	summaries bool
	// saveTime is how long a store takes to save metadata.
	saveTime time.Duration
	// syncTime bounds how long a store takes to sync a write. A crash meanwhile may lose the write.
	syncTime time.Duration
	// nonBlocking makes the stores say that they never wait, as the memory store does. They must not hang or be slow then.
	nonBlocking bool
	// forgetAfter is how long a member may be down before it is removed. 0 means forever.
	forgetAfter time.Duration
	// extend adds a layer to each bareNode. It may change the node's configuration.
	extend func(*life, *node.Config) layer
	// assemble, unless it is nil, replaces the bareNode of each process. It sets the life's node.
	assemble func(context.Context, *life, node.Config) (program, error)
	// redisConnections limits those of each process that assemble creates.
	redisConnections int
	// retain is txn.Config.Retain for each such process.
	retain time.Duration
}

func (o Options) withDefaults() Options {
	o.Replicas = cmp.Or(o.Replicas, 3)
	o.Partitions = cmp.Or(o.Partitions, 64)
	o.Timeout = cmp.Or(o.Timeout, 5*time.Second)
	o.Detect = cmp.Or(o.Detect, 3*time.Second)
	o.Patience = cmp.Or(o.Patience, 2*time.Minute)
	if o.Transit == nil {
		o.Transit = &Transit{Delay: 500 * time.Microsecond, Jitter: 500 * time.Microsecond}
	}
	all := maps.Clone(functions)
	maps.Copy(all, o.Functions)
	o.Functions = all
	return o
}

// Cluster is a cluster in this process. Its methods are safe for concurrent
// use, but for those that start and end nodes: they are for the goroutine of
// the test. A method that is given a name which never started fails the test.
type Cluster struct {
	t       testing.TB
	opts    Options
	founder string // who started first, and may found the cluster
	net     *Network
	gossip  *gossip
	running sync.WaitGroup // gossip, and the lives of all nodes
	ledger  *Ledger
	// saveTime is how many nanoseconds each store takes to save metadata. It starts as Options.saveTime.
	saveTime atomic.Int64

	mu      sync.Mutex // guards what follows
	lives   map[string]*life
	stores  map[string]*memorykv.Store
	disks   map[*memorykv.Store]*disk
	clocks  map[string]*Clock
	fails   map[string]error
	hangs   map[string]*hang
	members map[string]bool // who is to be in the ring
	boots   uint64
	loads   uint64

	machines sync.Map // It holds a machine for each name that has other settings than the defaults.
}

// New starts a cluster and waits until it is settled. It ends with the test,
// which prints the seed if it fails.
func New(t testing.TB, opts Options) *Cluster {
	t.Helper()
	simnet.SkipWhileListing(t) // only a cluster on the real clock gets here during a listing
	if opts = opts.withDefaults(); opts.Seed == 0 {
		opts.Seed = NextSeed(t)
	}
	c := &Cluster{
		t: t, opts: opts, net: NewNetwork(opts.Seed), ledger: newLedger(),
		lives:   make(map[string]*life),
		stores:  make(map[string]*memorykv.Store),
		disks:   make(map[*memorykv.Store]*disk),
		clocks:  make(map[string]*Clock),
		fails:   make(map[string]error),
		hangs:   make(map[string]*hang),
		members: make(map[string]bool),
	}
	c.saveTime.Store(int64(opts.saveTime))
	c.net.TransitAll(*opts.Transit)
	c.gossip = newGossip(c.net, opts.Detect, opts.Seed)
	ctx, cancel := context.WithCancel(context.Background())
	c.running.Go(func() { c.gossip.run(ctx) })
	t.Cleanup(func() {
		c.end()
		cancel()
		c.running.Wait()
		c.net.trace.Report(t, opts.Seed)
	})
	for _, name := range opts.Nodes {
		c.Start(name)
	}
	if len(opts.Nodes) > 0 {
		c.AwaitSettled()
	}
	return c
}

// Seed returns the seed of this run.
func (c *Cluster) Seed() uint64 { return c.opts.Seed }

// Network returns the network, for faults beyond those of this type.
func (c *Cluster) Network() *Network { return c.net }

// Ledger returns what clients of [Cluster.Load] were told.
func (c *Cluster) Ledger() *Ledger { return c.ledger }

// Node returns the node of the last process of that name.
func (c *Cluster) Node(name string) *node.Node { return c.life(name).node }

// Store returns the store of a node, which outlives its processes. It must not
// be closed.
func (c *Cluster) Store(name string) *memorykv.Store {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.stores[name]
}

// Clock returns the wall clock of a node's machine.
func (c *Cluster) Clock(name string) *Clock {
	c.mu.Lock()
	defer c.mu.Unlock()
	at := c.clocks[name]
	if at == nil {
		at = &Clock{cluster: c, name: name}
		c.clocks[name] = at
	}
	return at
}

// Live returns the names of the nodes that run and are not paused, sorted.
func (c *Cluster) Live() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	var out []string
	for name, l := range c.lives {
		if l.accepts() && !c.net.Paused(name) {
			out = append(out, name)
		}
	}
	slices.Sort(out)
	return out
}

// Members returns the names of the nodes that are to be in the ring, sorted.
func (c *Cluster) Members() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	var out []string
	for name, is := range c.members {
		if is {
			out = append(out, name)
		}
	}
	slices.Sort(out)
	return out
}

// ErrBrimful is for [Cluster.FailStore] what a disk says that is full to the last byte:
// the store has no room either for what it remembers of its node.
var ErrBrimful = fmt.Errorf("%w: not a byte is left", kv.ErrFull)

// FailStore makes a node's store refuse to apply anything, with err, as a full
// disk does. nil ends that.
func (c *Cluster) FailStore(name string, err error) {
	c.event("fault: the store of %s returns %v", name, err)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.fails[name] = err
}

func (c *Cluster) failing(name string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.fails[name]
}

// logger returns the logger of a node.
func (c *Cluster) logger(name string) hclog.Logger {
	var output io.Writer
	switch {
	case c.net.trace.Printing():
		output = timelineLog{c.net.trace}
	case c.opts.Log:
		output = testLog{c.t}
	default:
		return hclog.NewNullLogger()
	}
	return hclog.New(&hclog.LoggerOptions{Name: name, Level: hclog.Info, Output: output, DisableTime: true})
}

// event adds a line to the timeline.
func (c *Cluster) event(format string, args ...any) { c.net.trace.Event(format, args...) }

// timelineLog writes lines to the timeline.
type timelineLog struct{ trace *simnet.Trace }

// Write implements io.Writer.
func (l timelineLog) Write(line []byte) (int, error) {
	l.trace.Event("%s", bytes.TrimSpace(line))
	return len(line), nil
}

// testLog writes lines to a test's log.
type testLog struct{ t testing.TB }

// Write implements io.Writer.
func (l testLog) Write(line []byte) (int, error) {
	l.t.Logf("%s %s", time.Now().Format("15:04:05.000"), line)
	return len(line), nil
}
