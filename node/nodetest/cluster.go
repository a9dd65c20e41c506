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

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/kv/memorykv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/internal/distance"
	"github.com/thunderdb/thunderdb/node/internal/gcrule"
	"github.com/thunderdb/thunderdb/test/testkit/simnet"
)

// Options describes a cluster. The zero value of a field means its default.
type Options struct {
	// Nodes names the nodes that New starts. The first node to start may bootstrap the cluster.
	Nodes []string
	// Replicas is the replication factor. The default is 3.
	Replicas int
	// Seed is the random seed for faults and load. The default comes from [NextSeed].
	Seed uint64
	// Partitions is the number of partitions. The default is 64.
	Partitions int
	// Timeout limits each operation, at both the client and the node. The default is 5 seconds.
	Timeout time.Duration
	// Detect is how long gossip takes to declare an unreachable node down. The default is 3 seconds.
	Detect time.Duration
	// RepairEvery is the anti-entropy interval. The default is that of [node.Config].
	RepairEvery time.Duration
	// Grace is how long tombstones are normally kept, and the other periods of their collection change with it. The
	// default is that of [node.Config]. Unless it exceeds skew.MinGrace, the GC threshold also rejects timely writes,
	// and a listing may show a part of a transaction.
	Grace time.Duration
	// OutageGrace is how long tombstones are kept while a replica is down. The default is that of
	// [node.Config].
	OutageGrace time.Duration
	// TransferRate limits how fast a node fetches data from others, in bytes per second. The default is no
	// limit.
	TransferRate int64
	// ReplaceAfter is how long a joining node waits for a member that is down before replacing it. By default,
	// members are never replaced.
	ReplaceAfter time.Duration
	// FoundingWait is how long the first node looks for an existing cluster before it bootstraps one. The
	// default is 0.
	FoundingWait time.Duration
	// Patience is how long methods such as [Cluster.Await] wait before failing the test. The default is 2
	// minutes.
	Patience time.Duration
	// Transit sets the network's latency and loss. The default is 0.5 ms of delay plus up to 0.5 ms of jitter.
	Transit *Transit
	// Forgetful makes the stores volatile, so that a node loses its data when its process exits.
	Forgetful bool
	// MaxMemory is the capacity of each store in bytes. The default is no limit.
	MaxMemory int64
	// Eviction maps node names to eviction policies. The policy under "" applies to all other nodes. By
	// default, nothing is evicted.
	Eviction map[string]string
	// Functions are update functions to register on every node, in addition to this package's own.
	Functions map[string]kv.Func
	// Log writes the nodes' messages of level Info and above to the test log.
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
	// parallelism is how the nodes overlap groups, frames and the batches of loads. By default they overlap none.
	parallelism distance.Parallelism
	// shares, if above 1, makes the stores divide each write by partition, and store the parts independently.
	shares int
	// nonBlocking makes the stores say that they never wait, as the memory store does. They must not hang or be slow then.
	nonBlocking bool
	// applied, unless it is nil, is called for each entry that a node's store accepts. Calls may be concurrent.
	applied func(name string, key []byte)
	// forgetAfter is how long a member may be down before it is removed. 0 means forever.
	forgetAfter time.Duration
	// extend adds a layer to each bareNode. It may change the node's configuration.
	extend func(*life, *node.Config) layer
	// assemble, unless it is nil, replaces the bareNode of each process. It sets the life's node.
	assemble func(context.Context, *life, node.Config) (program, error)
	// redisConnections limits the Redis connections of each process that assemble creates.
	redisConnections int
	// retain is txn.Config.Retain for each process that assemble creates.
	retain time.Duration
	// lossy makes the store of each process that assemble creates declare that it may evict any entry.
	lossy bool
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

// Cluster is a simulated cluster whose nodes all run in this process. Methods that start or stop nodes must be
// called from the test's goroutine. All others are safe for concurrent use. Methods that act on a node's
// process fail the test if no node of that name was ever started.
type Cluster struct {
	t       testing.TB
	opts    Options
	founder string // the first node started, which may bootstrap the cluster
	net     *Network
	gossip  *gossip
	running sync.WaitGroup // the goroutines of gossip, nodes and background clients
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
	members map[string]bool // whether each node is expected to be in the ring
	boots   uint64
	loads   uint64

	// machines maps a node's name to its machine, if that has non-default settings.
	machines sync.Map
}

// New starts the nodes in opts, and waits until the cluster has settled (see [Cluster.AwaitSettled]). The
// cluster shuts down when the test finishes, and prints its seed if the test failed.
func New(t testing.TB, opts Options) *Cluster {
	t.Helper()
	simnet.SkipWhileListing(t) // only a cluster on the real clock gets here during a listing
	opts = opts.withDefaults()
	if opts.Seed == 0 {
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

// Network returns the simulated network, which offers more kinds of faults than Cluster does.
func (c *Cluster) Network() *Network { return c.net }

// Ledger returns the record of writes made by the clients of [Cluster.Load].
func (c *Cluster) Ledger() *Ledger { return c.ledger }

// Node returns the most recently started instance of the named node.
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

// Members returns the sorted names of the nodes that are expected to be in the ring: those that were started,
// and have neither left nor been forgotten.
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

// ErrBrimful makes [Cluster.FailStore] simulate a completely full disk, on which even saving the node's
// metadata fails.
var ErrBrimful = fmt.Errorf("%w: not a byte is left", kv.ErrFull)

// FailStore makes every Apply call on a node's store fail with err, for example to simulate a full disk. A nil
// err removes the fault.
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
