package server

import (
	"context"
	"errors"
	"net"
	"net/netip"

	"github.com/thunderdb/thunderdb/httpapi"
	"github.com/thunderdb/thunderdb/internal/budget"
	"github.com/thunderdb/thunderdb/internal/network/tlsconn"
	"github.com/thunderdb/thunderdb/internal/vocab/datafile"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/server/assembly"
)

// start holds the settings and shared state from which an instance is created.
type start struct {
	Config
	memory  memoryPlan
	secret  *secret          // loaded from Config.Token
	clients *httpapi.Clients // loaded from Config.Tokens
	seeder  *seeder          // shared by all instances
	shared  *sharedDir       // set with Store.Shared, in which case Store.URL names a subdirectory of it
	claim   *storeClaim      // nil unless the node has claimed a store in shared
	// join replaces the seeds and bootstrap settings of Config.Cluster, because a restart may change them.
	join assembly.Join

	defaultName bool // Config.Name was not given, so the store's name takes precedence
	nameChosen  bool // Config.Name comes from distinctName
	portSet     int  // see ports.go
	createsDir  bool // the store's directory in shared did not exist when the node started

	// previous is nil for the first instance.
	previous *predecessor
}

// instance is one process of a node, with its listeners, its store and its place in the gossip pool. A node that
// restarts continues as a new instance; see restart.go.
type instance struct {
	start
	tls        *tlsconn.TLS // nil if TLS is disabled
	http, peer net.Listener // All listeners are plain TCP, and are wrapped in TLS when served.
	redis      net.Listener // nil without Listen.Redis
	sentinel   net.Listener // nil without Listen.Sentinel
	cluster    net.Listener // nil without Listen.RedisCluster
	standby    net.Listener // nil without Listen.RedisCluster
	boot       uint64       // see membership.NodeMeta
	pool       *membership.Pool
	known      peerStore
	newStore   bool // no node had used the store; set only with defaultName

	bound     bound
	seeds     []netip.AddrPort // as they resolved when the addresses were chosen
	announced announcement

	// These are set by open.
	store                   nodeStore
	process                 *assembly.Process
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
	i.tls, err = i.TLS.open(i.Logger.Named("tls"), i.setting)
	if err != nil {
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
	if err := i.listenForRedisCluster(); err != nil {
		return err
	}
	if err := i.chooseAddresses(); err != nil {
		return err
	}
	poolCfg := membership.Config{
		Name: i.Name, Listen: i.bound.gossip.String(),
		Advertise: i.announced.gossip.Addr().String(), AdvertisePort: i.announced.gossip.Port(),
		Known: &i.known, Facts: i.facts(), Keys: &i.secret.gossip, Identify: i.identify, Cut: i.Cut, Logger: i.Logger.Named("membership"),
	}
	i.join.ConfigurePool(&poolCfg)
	i.pool, err = membership.New(poolCfg)
	if cannot := (*net.OpError)(nil); errors.As(err, &cannot) {
		return i.listenFault("Gossip", i.Listen.Gossip, cannot)
	}
	return err
}

// chooseAddresses sets what the node announces for its listeners.
func (i *instance) chooseAddresses() error {
	n := thisNetwork()
	n.resolveSeeds(i.join.Seeds)
	if i.previous != nil {
		n.others = i.previous.others
	}
	gossip, err := i.gossipBind(n)
	if err != nil {
		return err
	}
	i.seeds = n.seeds
	i.bound = bound{
		gossip: gossip, peer: addrOf(i.peer), http: addrOf(i.http), redis: addrOf(i.redis), sentinel: addrOf(i.sentinel),
		cluster: addrOf(i.cluster), standby: addrOf(i.standby),
	}
	if i.announced, err = i.announce(i.bound, n); err != nil {
		return err
	}
	if i.previous != nil {
		return nil // its seeds include the nodes that it has met, whatever they announce
	}
	i.join.Seedless = i.join.DependsOnCalls(i.fixedGossipAddr(), i.seeds)
	return i.checkLoopback(i.bound, i.announced, n)
}

// fixedGossipAddr returns the announced gossip address. Its port is 0 if the node listens on a random one.
func (i *instance) fixedGossipAddr() netip.AddrPort {
	own := i.announced.gossip
	boundPort := i.bound.gossip.Port()
	if own.Port() == 0 || boundPort == 0 {
		return netip.AddrPortFrom(own.Addr(), boundPort)
	}
	return own
}

// facts returns the part of this node's gossip metadata that is known before the store is open.
func (i *instance) facts() membership.NodeMeta {
	return membership.NodeMeta{
		Boot: i.boot, HTTP: i.announced.http, Peer: i.announced.peer, Store: uint8(i.Store.announcedKind()),
		Weight: i.Cluster.Weight, Zone: i.Cluster.Zone, Software: Version(), ValueMiB: uint8(i.ownValue() / mib),
	}
}

// identify asks the node at a peer address for its name and boot ID.
func (i *instance) identify(ctx context.Context, addr string) (string, uint64, error) {
	name, boot, _, err := peer.Identify(ctx, peer.ClientConfig{
		Self: peer.Identity{Name: i.Name, Secrets: i.secret.peerSecrets}, Dial: i.dialPeer,
	}, addr)
	return name, boot, err
}

// open opens the store, which can be slow, and assembles the node.
func (i *instance) open(ctx context.Context) error {
	err := i.whileOpening(ctx, func() error { return i.openStore(ctx) })
	if err != nil {
		return err
	}
	// The pool is not running yet, so no other node sees the metadata without this.
	if err := i.pool.Update(func(own *membership.NodeMeta) { own.Lasts = i.storeIsPersistent() }); err != nil {
		return err
	}
	i.savePortSet()
	i.announceSharedStore(ctx)
	i.known.meta = i.store
	if err := i.adoptStore(ctx); err != nil {
		return err
	}
	cfg := i.processConfig()
	cfg.Node.Ring.CheckJoin = i.joinChecks()
	cfg.Node.Ring.CheckCreate = i.checkCreate
	i.process, err = assembly.New(datafile.WithTracker(ctx, &i.seeder.file), cfg, i.store, i.pool)
	if failed, ok := errors.AsType[*assembly.StoreError](err); ok {
		return i.Store.fault(failed.Err, i.setting)
	}
	if err != nil {
		return err
	}
	i.registerMetrics(cfg.Metrics)
	return nil
}

// run runs the process, and directs the calls of local to it. See [assembly.Process.Run].
func (i *instance) run(ctx context.Context, local *Client) error {
	pace := i.process.Service.Gate.Pace
	listeners := assembly.Listeners{Peer: i.peers(), HTTP: i.tls.Clients(pace(i.http))}
	if i.redis != nil {
		listeners.Redis = i.tls.Clients(pace(i.redis))
	}
	if i.sentinel != nil {
		listeners.Sentinel = i.tls.Clients(i.sentinel)
	}
	if i.cluster != nil {
		listeners.RedisCluster = i.tls.Clients(pace(i.cluster))
		listeners.RedisStandby = i.tls.Clients(i.standby)
	}
	return i.process.Run(ctx, listeners,
		assembly.Part{Name: "address", Run: i.watchAddress},
		assembly.Part{Name: "certificates", Run: i.tls.WatchFiles},
		assembly.Part{Name: "seed", Run: func(ctx context.Context) error { return i.seeder.serve(ctx, i) }},
		assembly.Part{Name: "client", Run: func(ctx context.Context) error { return local.serve(ctx, i.process) }},
	)
}

// close releases the listeners, gossip pool and store. Listeners that are already closed are ignored.
func (i *instance) close() {
	for _, l := range []net.Listener{i.http, i.peer, i.redis, i.sentinel, i.cluster, i.standby} {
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
