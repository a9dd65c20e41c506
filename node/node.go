package node

import (
	"cmp"
	"context"
	"encoding/json"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"golang.org/x/sync/errgroup"

	"github.com/thunderdb/thunderdb/internal/budget"
	"github.com/thunderdb/thunderdb/internal/claim"
	"github.com/thunderdb/thunderdb/internal/evict"
	"github.com/thunderdb/thunderdb/internal/logthrottle"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node/clock"
	"github.com/thunderdb/thunderdb/node/health"
	"github.com/thunderdb/thunderdb/node/internal/caspaxos"
	"github.com/thunderdb/thunderdb/node/internal/retention"
	"github.com/thunderdb/thunderdb/node/internal/upgrade"
	"github.com/thunderdb/thunderdb/node/maintenance"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/replica"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

// Config says who a node is. The zero value of a duration or count means its
// default.
type Config struct {
	Name string // unique in the cluster
	Boot uint64 // larger at each start, as gossip tells it
	// Ring says how this node takes part in the ring. Its Name, Storage and Cache are known, and
	// set by New.
	Ring topology.Config
	// Others says that the node was told to be one of several. Alone it has copies
	// missing then, and is no single node that somebody tries out.
	Others bool
	// Quarantine protects entries that the store holds without a ring state: the node neither
	// bootstraps with them nor deletes them, unless a healthy majority can rebuild the store. See
	// [Node.Recover].
	Quarantine bool
	// TransferRate bounds what this node fetches when partitions move or are
	// repaired, in bytes a second; 0 means no bound.
	TransferRate int64
	// RepairEvery is how long a comparison of all partitions with their other
	// replicas takes about: 1 min.
	RepairEvery time.Duration
	// TombstoneGrace is a fixed minimum time to keep tombstones. By default they are kept for
	// 30 s, for 4 h after an export, and for a few seconds if a store is short of space.
	TombstoneGrace time.Duration
	// HintDir is where earlier versions kept hints, each target's in a file: "" for
	// nowhere. It is removed.
	HintDir string
	// Functions are what an Update may do, by their names: none. All nodes have the same.
	Functions map[string]kv.Func
	// MaxValue is how many bytes a function may leave in a value: no bound.
	MaxValue int
	// Deliver gives a message to who subscribes to its channel at this node, and returns how
	// many that are: none. It waits for nobody, and keeps nothing of the message.
	Deliver func(message *kv.Op) int
	// Timeout bounds an operation whose context has no deadline: 10 s.
	Timeout time.Duration
	// Process reports certificate expiry and backup failures for Status. It may be nil.
	Process func() health.Process
	// Wall is the wall clock: time.Now.
	Wall func() time.Time
	// Secrets returns what only the nodes of the cluster know, see peer.Identity: none.
	Secrets func() [][]byte
	// KnownHost is peer.ServerConfig's: nil.
	KnownHost func(host string) bool
	// Dial connects to a peer's listener: TCP.
	Dial func(ctx context.Context, addr string) (net.Conn, error)
	// Memory is what the node may hold at once for other nodes, and of their answers to
	// listings: no bound. Its size is what counts: nobody else may take of it, for the
	// reasons that peer.Memory has. Bulk loads take a sixteenth of that size beside it.
	Memory *budget.Budget

	// Deprecated: Use Ring.Founder.
	Founder bool
	// Deprecated: Use the fields of Ring, which take precedence.
	FoundingWait, ForgetAfter time.Duration
	// Deprecated: Use the fields of Ring, which take precedence.
	Partitions, Replicas int
	// Deprecated: Use Secrets, which takes precedence.
	Secret string
}

// Node is one node. Its methods are safe for concurrent use.
type Node struct {
	cfg        Config
	id         uint64 // storage identity, in the stamps of writes that it coordinates
	logger     hclog.Logger
	store      kv.Store
	cache      evict.Cache // of store; nil without an eviction policy
	accesses   accessQueues
	stall      *replica.StallDetector // of store
	replica    *replica.Replica
	hlc        *kv.Clock // the hybrid logical clock that stamps
	clock      *clock.Clock
	pool       topology.Pool
	peers      *peer.Directory
	keeper     *topology.Keeper
	levels     *upgrade.Negotiator
	locks      *keyLocks
	groups     writeGroups // of plain writes
	batches    writeGroups // of writes that depend on what their keys hold
	proposer   *caspaxos.Proposer
	gate       claim.Gate
	layer      TransactionLayer // nil without Attach
	watches    WatchLayer       // nil without AttachWatches
	maybeStale maybeStale
	memory     peer.Memory
	windows    *budget.Budget // of bulk loads
	upkeep     *maintenance.Maintenance
	retention  *retention.Policy
	quarantine *quarantine // nil unless the node started on a quarantined store
	seeds      seedLog
	stats      statsCache

	began time.Time

	leave      chan struct{}  // capacity 1: see Leave
	background sync.WaitGroup // what is done for nobody who waits
	calling    sync.WaitGroup // the connections to other nodes, which hangUp ends
	hangUp     func()         // Run sets it
	repaired   atomic.Int64   // replicas that reads have mended
	work       work
	stopping   atomic.Bool // see Stopping
	proven     atomic.Bool // it was ready once
}

// New returns a node over a store and a gossip pool, which takes up what an
// earlier process of its name left in the store. Run starts it. The error is
// ErrForeignStore where the store is another node's, or one of reading or
// writing it.
func New(ctx context.Context, cfg Config, store kv.Store, pool topology.Pool, logger hclog.Logger) (*Node, error) {
	cfg.applyDeprecated()
	if cfg.Deliver == nil {
		cfg.Deliver = func(*kv.Op) int { return 0 }
	}
	if cfg.Timeout == 0 {
		cfg.Timeout = 10 * time.Second
	}
	if cfg.Ring.Partitions == 0 {
		cfg.Ring.Partitions = kv.DefaultPartitions
	}
	fixedGrace := cfg.TombstoneGrace != 0
	if !fixedGrace {
		cfg.TombstoneGrace = maintenance.DefaultGrace
	}
	n := &Node{
		cfg: cfg, store: store, cache: evict.CacheOf(store), pool: pool, logger: logger,
		hlc: kv.NewClock(cfg.Wall), locks: newKeyLocks(), leave: make(chan struct{}, 1), began: time.Now(), hangUp: func() {},
		memory: peer.NewMemory(cfg.Memory), windows: budget.New(cmp.Or(cfg.Memory.Size()/16, 2*diskLoad.windows)),
	}
	n.groups = writeGroups{coordinate: n.coordinateAllHere, background: &n.background}
	n.batches = writeGroups{coordinate: n.coordinateAllHere, background: &n.background, room: batchValueBytes, patience: batchPatience}
	n.stall = replica.NewStallDetector(store, n.maybeStale.raise, &n.background)
	meta := n.stall.Metadata(store)
	var err error
	if n.id, err = storageIdentity(ctx, meta, cfg.Name); err != nil {
		return nil, err
	}
	if n.clock, err = clock.New(ctx, cfg.Name, n.hlc, meta); err != nil {
		return nil, err
	}
	n.proposer = newProposer(n)
	n.maybeStale.raise()
	n.peers = peer.NewDirectory(peer.ClientConfig{
		Self: n.identity(), Clock: n.hlc, Logger: logger.Named("peer"), Dial: cfg.Dial,
		FrameBytes: n.memory.FrameBytes(), QueueBytes: n.memory.QueueBytes(),
	}, pool, n.peersChanged)
	evictor, _ := store.(kv.Evictor)
	cfg.Ring.Name, cfg.Ring.Storage, cfg.Ring.Cache = cfg.Name, n.id, evictor != nil && evictor.Evicts()
	n.keeper = topology.New(cfg.Ring, meta, pool, n.peers, n.hlc, logger.Named("topology"))
	if n.levels, err = newNegotiator(ctx, meta, upgrade.Config{Pool: pool, State: n.keeper.State, Logger: logger}); err != nil {
		return nil, err
	}
	if err := n.loadState(ctx, meta); err != nil {
		return nil, err
	}
	if err := n.openReplica(ctx, meta, fixedGrace); err != nil {
		return nil, err
	}
	return n, nil
}

// openReplica creates the local replica and its maintenance.
func (n *Node) openReplica(ctx context.Context, meta kv.Metadata, fixedGrace bool) (err error) {
	cfg := &n.cfg
	if n.replica, err = replica.New(ctx, replica.Config{
		Name: cfg.Name, Store: n.store, Meta: meta, Stall: n.stall, Ring: n.keeper, HLC: n.hlc, Clock: n.clock,
		Partitions: cfg.Ring.Partitions, TombstoneGrace: cfg.TombstoneGrace, Levels: n.levels, EarlyCollection: !fixedGrace,
	}); err != nil {
		return err
	}
	if n.retention, err = n.newRetention(ctx, meta); err != nil {
		return err
	}
	policy := n.retention
	if fixedGrace {
		policy = nil
	}
	if n.upkeep, err = maintenance.New(ctx, maintenance.Config{
		Storage: n.id, Partitions: cfg.Ring.Partitions, TransferRate: cfg.TransferRate,
		RepairEvery: cfg.RepairEvery, TombstoneGrace: cfg.TombstoneGrace, OldHints: cfg.HintDir,
	}, maintenance.Parts{
		Coordinator: coordinator{n}, Ring: n.keeper, Replica: n.replica, Store: n.store, Meta: meta,
		Clock: n.clock, Peers: n.peers, Logger: n.logger, Retention: policy, Activity: &n.work.requests,
	}); err != nil {
		return err
	}
	n.keeper.Manage(n.upkeep)
	n.detectRollback()
	return n.announceEviction()
}

// loadState reads what the store has saved about the cluster.
func (n *Node) loadState(ctx context.Context, meta kv.Metadata) error {
	if err := n.keeper.Load(ctx); err != nil {
		return err
	}
	if err := n.loadQuarantine(ctx, meta); err != nil {
		return err
	}
	return n.seeds.open(ctx, meta, n.keeper.State() != nil || n.quarantine != nil)
}

func (n *Node) identity() peer.Identity {
	return peer.Identity{
		Name: n.cfg.Name, Boot: n.cfg.Boot, Cluster: n.cluster, Storage: func() uint64 { return n.id },
		Secrets: n.cfg.Secrets, Levels: func() membership.Levels { return n.levels.Levels() },
	}
}

// cluster returns the identity of the cluster that this node belongs to, "" while
// it may still come to belong to another.
func (n *Node) cluster() string {
	s := n.keeper.State()
	if s == nil || !s.Bound() {
		return ""
	}
	return s.Cluster()
}

// peersChanged takes in that others came or went.
func (n *Node) peersChanged() {
	if n.membersChanged() {
		n.maybeStale.raise()
	}
	n.upkeep.Wake()
}

// How many connections others may have open to this node, at least and for each node of
// the pool: one has six for operations, and those of its control calls.
const (
	minConns    = 512
	connsOfNode = 16
)

// Run keeps the node in the ring, and serves its peers on l, until ctx ends. Calls
// may still come then; Close, which has to follow, is for when they do not any more.
// The error is ErrRemoved where the cluster has gone on without this node's
// store: see Reset. It is ErrForsaken where no member is found of the one that it was
// to join, and ErrLostStore where the store has lost what it held.
func (n *Node) Run(ctx context.Context, l net.Listener) error {
	server := peer.NewServer(peer.ServerConfig{
		Self: n.identity(), Clock: n.hlc, Logger: n.logger.Named("peer"),
		Memory: n.memory, FrameBytes: n.memory.FrameBytes(), KnownHost: n.cfg.KnownHost,
		Hangs: func() bool { return n.stall.Stalled() != nil },
		Conns: func() int { return max(minConns, connsOfNode*len(n.pool.View().Nodes())) },
	}, n)
	for question, answer := range n.keeper.Answers() {
		server.Answer(question, answer)
	}
	for question, answer := range n.replica.Answers() {
		server.Answer(question, answer)
	}
	n.countCall().register(server)
	n.prepareFlushCall().register(server)
	n.commitFlushCall().register(server)
	if n.watches != nil {
		server.Answer(watchQuestion, n.watches.Answer)
	}
	server.Answer(recoverQuestion, n.answerRecover)
	server.Answer(retention.Question, n.retention.Answer)
	server.Answer(maintenance.ActivityQuestion, n.upkeep.AnswerActivity)
	server.Answer(seedQuestion, n.answerSeeds)
	server.Answer(clock.Question, n.clock.Answer)
	server.Answer(statsQuestion, func(context.Context, json.RawMessage) (any, error) {
		return n.ownStats(), nil
	})
	// What is served until the end may need the other nodes.
	calling, hangUp := context.WithCancel(context.WithoutCancel(ctx))
	n.hangUp = hangUp
	n.calling.Go(func() { _ = n.peers.Run(calling) }) // it only ends with its context
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return server.Serve(ctx, l) })
	for _, run := range []func(context.Context) error{
		n.keeper.Run, n.watchStore, n.watchPulse, n.watchLacks, n.keepTime, n.upkeep.Run, n.leaves,
		n.watchQuarantine, n.gossipSeeds, n.levels.Run, n.watchEviction, n.gossipFlushes, n.purgeFlushed,
	} {
		group.Go(func() error { return run(ctx) })
	}
	return group.Wait()
}

// Close waits for what calls have left to be done, such as to tell the slower
// replicas, and closes the connections to the other nodes, after a second in any case.
// Run has returned by then, and all calls have.
func (n *Node) Close() {
	late := time.AfterFunc(time.Second, n.hangUp)
	n.background.Wait()
	late.Stop()
	n.hangUp()
	n.calling.Wait()
	n.upkeep.Close()
}

// watchLacks says and saves what this node lacks until ctx ends.
func (n *Node) watchLacks(ctx context.Context) error {
	return n.replica.Lacks.Watch(ctx, n.logger, n.lacking)
}

// keepTime keeps the clock until ctx ends.
func (n *Node) keepTime(ctx context.Context) error {
	return n.clock.Run(ctx, n.keeper, n.peers, n.logger)
}

// Now returns the time by which this node judges what has expired. A node that has just started
// asks the others first.
func (n *Node) Now() time.Time {
	n.clock.Await()
	return n.now()
}

// now is Now for who cannot wait.
func (n *Node) now() time.Time { return time.UnixMilli(n.clock.Now()) }

// watchStore ends with ctx, or with ErrLostStore where the store is lost.
func (n *Node) watchStore(ctx context.Context) error {
	mortal, ok := n.store.(kv.LossNotifier)
	if !ok {
		return nil
	}
	select {
	case <-ctx.Done():
		return nil
	case <-mortal.Lost():
		return ErrLostStore
	}
}

// watchPulse logs when the store begins to hang, and frees the replica's expired log, until ctx ends.
func (n *Node) watchPulse(ctx context.Context) error {
	return logthrottle.Every(ctx, n.logger, time.Second, "the store is not responding; other replicas take over until it recovers",
		func(context.Context) error {
			n.replica.Log.Trim()
			return n.stall.Stalled()
		})
}

// Name returns the node's name.
func (n *Node) Name() string { return n.cfg.Name }

// Ring returns the ring whose replicas are read; nil while none is known.
func (n *Node) Ring() *ring.Ring {
	s := n.keeper.State()
	if s == nil {
		return nil
	}
	return s.Read
}

// NextRing returns the ring that a change leads to; nil while none is under way.
func (n *Node) NextRing() *ring.Ring {
	s := n.keeper.State()
	if s == nil || s.Settled() {
		return nil
	}
	return s.Ring
}

// HTTPAddr returns the host:port of a node's HTTP listener, "" where it is not
// known.
func (n *Node) HTTPAddr(name string) string {
	found, _ := n.pool.View().Find(name)
	return found.HTTP
}

// state returns what operations are begun under. The error is ErrNotReady.
func (n *Node) state() (*topology.State, error) {
	s := n.keeper.State()
	if s == nil || s.Overtaken != "" {
		return nil, n.notReady()
	}
	return s, nil
}
