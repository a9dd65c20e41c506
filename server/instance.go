package server

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"

	"github.com/thunderdb/thunderdb/httpapi"
	"github.com/thunderdb/thunderdb/internal/base/clientmem"
	"github.com/thunderdb/thunderdb/internal/base/tlsconn"
	"github.com/thunderdb/thunderdb/internal/budget"
	"github.com/thunderdb/thunderdb/internal/engine/fieldexpiry"
	"github.com/thunderdb/thunderdb/internal/engine/largekeys"
	"github.com/thunderdb/thunderdb/internal/engine/notify"
	"github.com/thunderdb/thunderdb/internal/engine/roster"
	"github.com/thunderdb/thunderdb/internal/engine/watch"
	"github.com/thunderdb/thunderdb/internal/service"
	"github.com/thunderdb/thunderdb/internal/vocab/damage"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/redisapi"
)

// start is what an instance of a node begins with.
type start struct {
	Config
	memory  memoryPlan
	secret  *secret          // of Config.Token
	clients *httpapi.Clients // of Config.Tokens
	// rejoins is the cluster that an earlier instance was a member of, "" for none: this
	// one joins it, and founds nothing.
	rejoins string
	// handoff prepares the store when it is reopened: see node.Node.Handoff. It is nil otherwise.
	handoff func(context.Context, kv.Store) error
	seeder  *seeder // shared by all instances

	defaultName bool // Config.Name was not given, so the store's name takes precedence
	nameChosen  bool // Config.Name comes from distinctName
	portSet     int  // see ports.go
	restarted   bool // this is not the first instance
	seedless    bool // see membership.NodeMeta; later instances keep it although they get seeds
	// others and inherited come from an instance that has ended with errReannounce: the gossip
	// addresses of the nodes that it knew, and its store, which this instance has to close.
	others    []netip.AddrPort
	inherited nodeStore
}

// instance is a node as one member of its cluster, with its listeners, store and place in
// the gossip pool. Where the cluster has gone on without it, the node goes on as another
// instance: see next.
type instance struct {
	start
	tls        *tlsconn.TLS // nil for none
	http, peer net.Listener // beneath TLS
	redis      net.Listener // the same, nil where nothing listens for Redis's protocol
	sentinel   net.Listener // beneath TLS; nil without Listen.Sentinel
	boot       uint64       // see membership.NodeMeta
	pool       *membership.Pool
	known      keepsake
	newStore   bool // no node had used the store; set only with defaultName

	bound     bound
	seeds     []netip.AddrPort // as they resolved when the addresses were chosen
	announced announcement
	successor *successor // set before errReannounce is returned

	// Those are there once it is open.
	store  nodeStore
	node   *node.Node
	fields *fieldexpiry.Sweeper
	large  *largekeys.Tracker
	served served
	local  *service.Service // of the embedded client and --data
	api    *httpapi.Server
	resp   *redisapi.Server

	startup chan struct{} // see holdRequests; nil if requests never wait

	httpMemory, redisMemory *budget.Budget // request memory; nil without a plan
}

// newInstance opens the listeners. The caller closes the instance.
func newInstance(from start) (*instance, error) {
	if from.seeder == nil {
		from.seeder = new(seeder)
	}
	i := &instance{start: from, boot: membership.NewBoot()}
	if err := i.listen(); err != nil {
		i.close()
		return nil, err
	}
	return i, nil
}

func (i *instance) listen() (err error) {
	if i.tls, err = i.TLS.open(i.Logger.Named("tls")); err != nil {
		return err
	}
	if i.http, err = i.listenAt("HTTP", i.Listen.HTTP); err != nil {
		return err
	}
	if i.peer, err = i.listenAt("Peer", i.Listen.Peer); err != nil {
		return err
	}
	if i.Listen.Redis != "" {
		if i.redis, err = i.listenAt("Redis", i.Listen.Redis); err != nil {
			return err
		}
	}
	if i.Listen.Sentinel != "" {
		if i.sentinel, err = i.listenAt("Sentinel", i.Listen.Sentinel); err != nil {
			return err
		}
	}
	if err := i.chooseAddresses(); err != nil {
		return err
	}
	i.pool, err = membership.New(membership.Config{
		Name: i.Name, Listen: i.bound.gossip.String(), Seeds: i.Cluster.Join,
		Advertise: i.announced.gossip.Addr().String(), AdvertisePort: i.announced.gossip.Port(),
		Known: &i.known, Facts: i.facts(), Keys: &i.secret.gossip, Identify: i.identify, Cut: i.Cut, Logger: i.Logger.Named("membership"),
	})
	if cannot := (*net.OpError)(nil); errors.As(err, &cannot) {
		return i.listenFault("Gossip", i.Listen.Gossip, cannot)
	}
	return err
}

// chooseAddresses sets what the node announces for its listeners.
func (i *instance) chooseAddresses() error {
	n := thisNetwork()
	n.resolveSeeds(i.Cluster.Join)
	n.others = i.others
	gossip, err := i.gossipBind(n)
	if err != nil {
		return err
	}
	i.seeds = n.seeds
	i.bound = bound{gossip: gossip, peer: addrOf(i.peer), http: addrOf(i.http), redis: addrOf(i.redis), sentinel: addrOf(i.sentinel)}
	if i.announced, err = i.announce(i.bound, n); err != nil {
		return err
	}
	if i.restarted {
		return nil // its seeds include the nodes that it has met, whatever they announce
	}
	i.seedless = i.dependsOnCalls()
	return i.checkLoopback(i.bound, i.announced, n)
}

// facts returns what this node says of itself by gossip.
func (i *instance) facts() membership.NodeMeta {
	facts := membership.NodeMeta{
		Boot: i.boot, HTTP: i.announced.http, Peer: i.announced.peer, Seedless: i.seedless,
		Lasts: i.Store.outlives(), Weight: i.Cluster.Weight, Zone: i.Cluster.Zone, Software: Version(), ValueMiB: uint8(i.ownValue() / mib),
	}
	if i.rejoins != "" {
		facts.Cluster = membership.Newcomer(i.rejoins)
	}
	return facts
}

// identify asks the node behind a peer address who it is.
func (i *instance) identify(ctx context.Context, addr string) (string, uint64, error) {
	name, boot, _, err := peer.Identify(ctx, peer.ClientConfig{
		Self: peer.Identity{Name: i.Name, Secrets: i.secret.peerSecrets}, Dial: i.dialPeer,
	}, addr)
	return name, boot, err
}

// open opens the store, which may take its time, and puts the node together.
func (i *instance) open(ctx context.Context) error {
	err := i.whileOpening(ctx, func() error { return i.openStore(ctx) })
	if err != nil {
		return err
	}
	i.savePortSet()
	i.known.meta = i.store
	if err := i.adoptStore(ctx); err != nil {
		return err
	}
	if err := i.announceValue(); err != nil {
		return err
	}
	valueLimit := i.valueLimit()
	watches, bus := watch.New(), notify.NewBus(i.Logger.Named("notify"))
	transactions, cluster := i.newTransactions(watches.Committed, valueLimit, bus)
	if pool := transactions.Memory(); pool != nil {
		watches.Memory = clientmem.NewLedger(pool)
	}
	i.node, err = node.New(ctx, node.Config{
		Name: i.Name, Boot: i.boot, Quarantine: true,
		Ring: topology.Config{
			Founder: i.founds(), FoundingWait: i.foundingWait(), Expect: i.Cluster.BootstrapExpect, Replicas: i.Cluster.Replicas,
			ForgetAfter: max(0, i.Cluster.ForgetAfter), ReplaceAfter: max(0, i.Cluster.ReplaceAfter), Replace: i.Cluster.Replace,
		},
		Others:       len(i.Cluster.Join) > 0 || i.Cluster.Replicas > 0 || i.Cluster.BootstrapExpect > 1,
		TransferRate: i.Limits.Transfer, HintDir: i.Store.hintDir(),
		Secrets: i.secret.peerSecrets, Dial: i.dialPeer,
		KnownHost: i.knownHost(i.secret.open),
		Memory:    budgetOf(i.memory.Peers),
		Functions: transactions.Functions(), ValueLimit: valueLimit, Process: i.processHealth,
		Deliver: func(message *kv.Op) int { return i.resp.Deliver(message) }, // it is there before the node runs
	}, i.store, i.pool, i.Logger.Named("node"))
	if err != nil {
		return i.Store.fault(err, i.setting)
	}
	clients := i.memory.ofClients(i.redis != nil)
	i.httpMemory = budgetOf(clients.Requests)
	i.redisMemory = budgetOf(clients.Requests)
	substrate := i.node.Attach(transactions)
	transactions.Attach(substrate)
	i.fields = fieldexpiry.New(i.node, substrate, i.store, kv.DefaultPartitions, int(i.memory.Requests/32))
	i.fields.Overdue = watches.FieldExpired
	i.large = largekeys.New(substrate, i.store, kv.DefaultPartitions)
	i.node.ObserveStore(i.large.Observe)
	i.node.ObserveStore(i.fields.Observe)
	watches.Attach(i.node.AttachWatches(watches))
	bus.Attach(i.node.AttachNotifications(bus))
	i.fields.Notifications = bus
	cluster.Keys, cluster.Roster = i.node, roster.New()
	cluster.Roster.Attach(i.node)
	if i.listensForCall() {
		i.startup = make(chan struct{})
	}
	i.served = served{i.node, service.Engines{
		Transactions: transactions, Watches: watches, Notifications: bus, Sentinel: i.newSentinel(), Roster: cluster.Roster,
		Scripts: service.NewScripts(i.node, bus), Sizes: i.newSizes(valueLimit), Top: i.newMonitor(transactions, substrate),
		Ledger: watches.Memory, Startup: i.startup,
	}}
	i.local = newLocalService(i.served, i.largestValue(), i.Logger.Named("client"))
	i.resp = redisapi.New(redisapi.Config{
		Software: Version(), Accepts: i.secret.check(), Clients: i.clients, Now: i.node.Now, Value: i.largestValue(),
		Connections: clients.Connections, Memory: i.redisMemory,
		StrictOrder: i.RedisStrictOrder, MemoryUsage: i.storeMemoryUsage(), Eviction: i.node.Eviction,
		NotifyKeyspaceEvents: i.NotifyKeyspaceEvents, PublicSentinel: i.Sentinel.Public, Cluster: i.RedisCluster,
	}, i.served, i.Logger.Named("redis"))
	registry := newRegistry(i.node, transactions, watches, i.Metrics)
	registry.MustRegister(certificateExpiry(i.tls), sizeMetrics(i.local), storeLatency(substrate.WriteLatency))
	if control := damage.Of(i.store); control != nil {
		registry.MustRegister(newDamageMetrics(control, kv.DefaultPartitions))
	}
	if i.redis != nil {
		registry.MustRegister(i.resp)
	}
	i.api, err = httpapi.New(
		httpapi.Config{
			Software: Version(), Accepts: i.secret.check(), Clients: i.clients, KnownHost: i.knownHost(i.secret.open), Now: i.node.Now,
			Limits: clients.limits(i.largestValue()),
			Memory: i.httpMemory,
		},
		i.served,
		i.Logger.Named("http"), registry)
	return err
}

// functions returns what clients of each protocol may have done to keys.
func functions() map[string]kv.Func {
	all := httpapi.Functions()
	maps.Copy(all, redisapi.Functions())
	return all
}

// served is a node as the client protocols need it.
type served struct {
	*node.Node
	engines service.Engines
}

// Engines implements service.Assembled.
func (n served) Engines() service.Engines { return n.engines }

// Load implements httpapi.Node.
func (n served) Load(ctx context.Context, report func(node.Failure)) httpapi.Load {
	return n.Node.Load(ctx, report)
}

// run runs all parts, and has local reach the node, until ctx ends, one of them fails, or the node has
// left the cluster, and stops them in the reverse order: clients are drained
// while the node still answers, and peers are answered while the pool still
// knows this node. It leaves the store open.
func (i *instance) run(ctx context.Context, local *Client) error {
	ended, anyEnded := context.WithCancel(context.WithoutCancel(ctx))
	defer anyEnded()
	running := i.startParts(context.WithoutCancel(ctx), local, anyEnded)
	unasked := false
	select {
	case <-ctx.Done():
		i.Logger.Info("stopping")
		i.leaveFirst(ended)
	case <-i.node.Left():
		i.Logger.Info("stopping: this node has left the cluster")
	case <-ended.Done():
		i.Logger.Info("stopping")
		unasked = true
	}
	i.node.Stopping()
	var errs []error
	for n := len(running) - 1; n >= 0; n-- {
		errs = append(errs, running[n]())
	}
	i.node.Close()
	err := errors.Join(errs...)
	if err == nil && unasked {
		return errors.New("a part of the node has stopped unexpectedly") // nil would say that the node has left
	}
	return err
}

// startParts starts all parts, and calls ended whenever one of them has ended.
// It returns for each what ends it and returns its error.
func (i *instance) startParts(ctx context.Context, local *Client, ended func()) (running []func() error) {
	type part struct {
		name string
		run  func(context.Context) error
	}
	parts := []part{
		{"membership", i.pool.Run},
		{"node", func(ctx context.Context) error { return i.node.Run(ctx, i.peers()) }},
		{"address", i.watchAddress},
		{"transactions", i.local.Transactions.Run},
		{"watch", i.local.Watches.Run},
		{"notifications", i.local.Notifications.Run},
		{"field expiry", i.fields.Run},
		{"large keys", i.large.Run},
		{"top", i.local.Top.Run},
		{"http", func(ctx context.Context) error { return i.api.Serve(ctx, i.tls.Clients(i.http)) }},
		{"seed", func(ctx context.Context) error { return i.seeder.serve(ctx, i) }},
		{"client", func(ctx context.Context) error { return local.serve(ctx, i.node, i.local) }},
	}
	if i.redis != nil {
		parts = append(parts, part{"redis", i.serveRedis})
	}
	if i.startup != nil {
		parts = append(parts, part{"startup", i.holdRequests}) // stops before the clients are drained
	}
	parts = append(parts, part{"sentinel", i.resp.RunSentinel}) // stops first, so that clients learn where to go
	for _, part := range parts {
		partCtx, end := context.WithCancel(ctx)
		done := make(chan error, 1)
		go func() {
			err := part.run(partCtx)
			if err != nil {
				err = fmt.Errorf("%s: %w", part.name, err)
			}
			ended()
			done <- err
		}()
		running = append(running, func() error {
			end()
			return <-done
		})
	}
	return running
}

// close closes what was opened; the listeners may be closed already.
func (i *instance) close() {
	for _, l := range []net.Listener{i.http, i.peer, i.redis, i.sentinel} {
		if l != nil {
			_ = l.Close()
		}
	}
	if i.pool != nil {
		i.pool.Close()
	}
	if i.store != nil {
		if err := i.store.Close(); err != nil {
			i.Logger.Error("close the store", "error", err)
		}
	}
}
