package assembly

import (
	"cmp"
	"context"
	"math"
	"sync/atomic"

	"github.com/thunderdb/thunderdb/httpapi"
	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/budget"
	"github.com/thunderdb/thunderdb/internal/limits/clientmem"
	"github.com/thunderdb/thunderdb/internal/limits/overload"
	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/internal/store/skew"
	"github.com/thunderdb/thunderdb/internal/store/validate"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/redisapi"
	"github.com/thunderdb/thunderdb/service"
	"github.com/thunderdb/thunderdb/service/redis/command"
	"github.com/thunderdb/thunderdb/service/redis/fieldexpiry"
	"github.com/thunderdb/thunderdb/service/redis/keyscan"
	"github.com/thunderdb/thunderdb/service/redis/roster"
	"github.com/thunderdb/thunderdb/service/top"
	"github.com/thunderdb/thunderdb/service/watch"
	"github.com/thunderdb/thunderdb/service/watch/notify"
)

// Process is a node with its [service.Engines] and client protocols. It runs once; a node that restarts gets a new
// Process.
type Process struct {
	Node *node.Node
	// Substrate is the transaction layer's view of the node.
	Substrate node.Substrate
	// Service serves callers in the same program. It also gives access to the engines.
	Service *service.Service
	Redis   *redisapi.Server

	cfg   Config
	store kv.Store
	pool  Pool

	http       *httpapi.Server
	gate       *overload.Gate
	requests   atomic.Int64
	fields     *fieldexpiry.Sweeper
	largeKeys  *top.LargeKeys
	isSlowPeer func(name string) bool
	// startup is closed when requests need not wait any longer. It is nil if they never wait; see holdRequests.
	startup chan struct{}
}

// queuedPerConnection bounds the overload queue by the connection limit of one protocol. That limit alone does not,
// because a Redis connection that exceeds it still finishes its commands.
const queuedPerConnection = 4

// StoreError is the error of [New] if the node cannot use its store.
type StoreError struct{ Err error }

func (e *StoreError) Error() string { return e.Err.Error() }
func (e *StoreError) Unwrap() error { return e.Err }

// New returns a process that resumes from the state in an open store. It starts nothing. The caller closes the store
// after [Process.Run] has returned.
func New(ctx context.Context, cfg Config, store kv.Store, pool Pool) (*Process, error) {
	cfg.Value = cfg.Value.within(store)
	if err := pool.Update(cfg.Value.announce); err != nil {
		return nil, err
	}
	p := &Process{cfg: cfg, store: store, pool: pool}
	p.gate = overload.New(queuedPerConnection*cmp.Or(cfg.Redis.Connections, 1<<16), p.mayLackQuorum)
	engines, err := p.newNodeAndEngines(ctx)
	if err != nil {
		return nil, err
	}
	if err := p.newFrontEnds(engines); err != nil {
		return nil, err
	}
	return p, nil
}

// mayLackQuorum reports whether as many members are down as half of the replicas of a key.
func (p *Process) mayLackQuorum() bool {
	r := p.Substrate.Ring()
	if r == nil {
		return false
	}
	down := len(r.Members()) - len(p.Substrate.Members())
	return 2*down >= min(r.Copies(), len(r.Members()))
}

// newNodeAndEngines creates the node and what runs on top of it. The transaction layer comes before the node, because
// it supplies the node's functions.
func (p *Process) newNodeAndEngines(ctx context.Context) (service.Engines, error) {
	logger := p.cfg.Logger
	valueLimit := p.valueLimit()
	watches := watch.New()
	_, scans := p.store.(kv.Scanner)
	watches.NoScan = !scans
	bus := notify.NewBus(logger.Named("notify"))
	bus.Summaries = derived.SummariesOf(p.store)
	transactions, commands := p.newTransactions(watches, bus, valueLimit)
	watches.Memory = clientmem.NewLedger(transactions.Memory())

	nodeCfg := p.cfg.Node
	p.cfg.Join.configure(&nodeCfg)
	nodeCfg.Quarantine = true
	nodeCfg.Functions = transactions.Functions()
	nodeCfg.ReturnsValue = command.ReturnsData
	nodeCfg.ValueLimit = valueLimit
	nodeCfg.Process = p.health
	nodeCfg.Deliver = func(message *kv.Op) int { return p.Redis.Deliver(message) } // Redis is set before the node runs.
	n, err := node.New(ctx, nodeCfg, p.store, p.pool, logger.Named("node"))
	if err != nil {
		return service.Engines{}, &StoreError{err}
	}
	p.Node = n

	p.Substrate = n.Attach(nodeLayer{transactions, p})
	if wrap := p.cfg.Hooks.Substrate; wrap != nil {
		transactions.Attach(wrap(p.Substrate))
	} else {
		transactions.Attach(p.Substrate)
	}
	watches.Attach(n.AttachWatches(watches))
	p.attachNotifications(bus)
	clients := roster.New()
	clients.Attach(n)
	commands.Keys = n
	commands.Roster = clients
	commands.Bookmarks = keyscan.NewBookmarks(n, keyscan.Cluster{Slow: p.isSlowPeer})

	partitions := cmp.Or(nodeCfg.Ring.Partitions, kv.DefaultPartitions)
	p.largeKeys = top.NewLargeKeys(p.Substrate, p.store, partitions)
	n.ObserveStore(p.largeKeys.Observe)
	p.fields = fieldexpiry.New(n, p.Substrate, p.store, partitions, p.cfg.ExpiryBytes)
	p.fields.Overdue = watches.FieldExpired
	p.fields.Notifications = bus
	n.ObserveStore(p.fields.Observe)

	if p.listensForCall() {
		p.startup = make(chan struct{})
	}
	return service.Engines{
		Transactions:  transactions,
		Watches:       watches,
		Notifications: bus,
		Publications:  transactions.Publications(),
		Sentinel:      p.newSentinel(),
		Roster:        clients,
		Top:           p.newMonitor(transactions),
		Bookmarks:     commands.Bookmarks,
		HasKeyIndexes: p.hasKeyIndexes,
		Scripts:       service.NewScripts(n, bus),
		Sizes:         p.newSizes(valueLimit),
		Ledger:        watches.Memory,
		Gate:          p.gate,
		Requests:      &p.requests,
		Startup:       p.startup,
		AwaitedData:   n.AwaitedData,
		NoteRestore:   n.NoteRestore,

		PerKeyCommands: p.cfg.PerKeyCommands,
	}, nil
}

// newFrontEnds creates the three ways in which clients reach the node: function calls, the Redis protocol and HTTP.
func (p *Process) newFrontEnds(engines service.Engines) (err error) {
	logger := p.cfg.Logger
	backend := &backend{Node: p.Node, engines: engines, process: p}

	// The memory of callers in the same program is the application's concern.
	p.Service = service.New(service.Config{
		Limits:  service.Limits{Key: validate.MaxKey, Value: p.cfg.Value.Max, Keys: 10_000, Reply: 512 << 20},
		Memory:  clientmem.New(budget.New(math.MaxInt), skew.Timeout),
		Timeout: timelimit.Of(skew.Timeout),
		Now:     p.Node.Now,
		Logger:  logger.Named("client"),
	}, backend)

	redisCfg := p.cfg.Redis
	redisCfg.Now = p.Node.Now
	redisCfg.Value = p.cfg.Value.Max
	redisCfg.Eviction = p.Node.Eviction
	p.Redis = redisapi.New(redisCfg, backend, logger.Named("redis"))

	httpCfg := p.cfg.HTTP
	httpCfg.Now = p.Node.Now
	httpCfg.Limits.Value = p.cfg.Value.Max
	p.http, err = httpapi.New(httpCfg, backend, logger.Named("http"), p.cfg.Metrics)
	return err
}
