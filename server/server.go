package server

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/task"
	"github.com/thunderdb/thunderdb/membership"
)

// Server is one ThunderDB node. Call either Run or Close, once. All other methods are safe for
// concurrent use.
type Server struct {
	first   *instance
	current atomic.Pointer[instance] // the latest one
	clients *clientsFile
	client  Client
	ended   chan struct{} // closed when Run has returned
}

// ErrEnded is returned by [Server.AwaitReady] if the node shuts down first. [Server.Run] returns
// the cause.
var ErrEnded = errors.New("the node has shut down")

// New validates cfg, reads its token and TLS files, and binds the listeners, so the addresses are
// known before [Server.Run] starts the node. A configuration error names the field at fault.
func New(cfg Config) (*Server, error) {
	defaultName := cfg.Name == ""
	standardFields := cfg.Listen.standardFields()
	cfg, err := cfg.withDefaults()
	if err != nil {
		return nil, err
	}
	memory, err := cfg.plan()
	if err != nil {
		return nil, err
	}
	secret, err := newSecret(cfg)
	if err != nil {
		return nil, err
	}
	clients, err := readClients(cfg.Tokens, cfg.setting("Tokens"))
	if err != nil {
		return nil, err
	}
	from := start{Config: cfg, memory: memory, secret: secret, clients: &clients.clients, join: cfg.Cluster.firstJoin(), defaultName: defaultName}
	if cfg.Store.Shared {
		if err := from.useSharedDir(standardFields); err != nil {
			return nil, err
		}
	}
	first, err := firstInstance(from, standardFields)
	if err != nil {
		from.claim.release()
		return nil, err
	}
	s := &Server{first: first, clients: clients, ended: make(chan struct{})}
	s.current.Store(first)
	return s, nil
}

// Close releases the listeners of a node that will not be run. To stop a running node, cancel
// the context passed to [Server.Run].
func (s *Server) Close() {
	s.first.close()
	s.first.claim.release()
}

// HTTPAddr returns the host:port of the HTTP API for clients on this machine. A wildcard listen
// address is reported as 127.0.0.1.
func (s *Server) HTTPAddr() string {
	addr := s.first.http.Addr().(*net.TCPAddr)
	ip := addr.IP
	if ip.IsUnspecified() {
		ip = net.IPv4(127, 0, 0, 1)
	}
	return net.JoinHostPort(ip.String(), strconv.Itoa(addr.Port))
}

// URL returns the URL of the HTTP API and the web console at [Server.HTTPAddr].
func (s *Server) URL() string {
	if s.first.tls != nil {
		return "https://" + s.HTTPAddr()
	}
	return "http://" + s.HTTPAddr()
}

// RedisAddr returns the host:port of the Redis protocol listener, or "" if it is disabled.
func (s *Server) RedisAddr() string {
	if s.first.redis == nil {
		return ""
	}
	return s.first.redis.Addr().String()
}

// SentinelAddr returns the host:port of the Sentinel listener, or "" if it is disabled.
func (s *Server) SentinelAddr() string {
	if s.first.sentinel == nil {
		return ""
	}
	return s.first.sentinel.Addr().String()
}

// GossipAddr returns the host:port that other nodes list in Cluster.Join.
func (s *Server) GossipAddr() string { return s.current.Load().pool.Addr() }

// Name returns the node's name. Without Config.Name, it is final only once the node is ready.
func (s *Server) Name() string { return s.current.Load().Name }

// PeerAddr returns the host:port of the listener for replication between nodes.
func (s *Server) PeerAddr() string { return s.first.peer.Addr().String() }

// Client returns the node's in-process client. Its calls fail with client.ErrUnavailable while
// the node is not running.
func (s *Server) Client() *Client { return &s.client }

// Ready returns nil if the node serves requests, holds all its replicas, and has loaded its [Seed]. Otherwise
// the error says what the node is waiting for.
func (s *Server) Ready() error { return s.client.ready() }

// AwaitReady blocks until [Server.Ready] returns nil. It returns ctx.Err() if ctx is done first,
// and [ErrEnded] if the node shuts down.
func (s *Server) AwaitReady(ctx context.Context) error {
	return s.await(ctx, func() bool { return s.Ready() == nil })
}

// await is AwaitReady for another condition.
func (s *Server) await(ctx context.Context, holds func() bool) error {
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for {
		if holds() {
			return nil
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-s.ended:
			return ErrEnded
		case <-tick.C:
		}
	}
}

// Run opens the store, joins or bootstraps a cluster, and serves until ctx is canceled, the node
// is decommissioned, or a fatal error occurs. It returns once all its goroutines have exited, with
// nil only if ctx was canceled or the node was decommissioned.
//
// A node with the memory store, or with a custom one that is not [kv.Durable], drains its data to the
// other members before it shuts down. It gives up after 15 seconds, unless too few other nodes hold
// the data. Store.Discard skips this.
//
// If the node was removed from the cluster while it was down, or its store has lost data, it
// tries to rejoin as a new member. See docs/operate/recover.md.
func (s *Server) Run(ctx context.Context) error {
	defer close(s.ended)
	defer s.first.claim.release()
	ctx, _ = task.Collect(ctx) // The node also reports the tasks of the server and of the store.
	i := s.first
	i.memory.log(i.Logger)
	i.warnOfUncertifiedAddresses()
	following, stop := context.WithCancel(context.WithoutCancel(ctx)) // Keep reloading tokens during shutdown.
	var background sync.WaitGroup
	background.Go(func() { s.first.secret.follow(following, s.first.Logger) })
	background.Go(func() { s.clients.follow(following, s.first.Logger) })
	defer background.Wait()
	defer stop()
	for {
		next, err := s.runInstance(ctx, i)
		if next == nil || err != nil {
			return err
		}
		if i, err = nextInstance(ctx, *next); err != nil {
			if ctx.Err() != nil { // The node was stopped while waiting to restart.
				return nil
			}
			return err
		}
		s.current.Store(i)
	}
}

// runInstance runs an instance, and closes it. It returns the settings of the next instance, or nil if the node stops.
func (s *Server) runInstance(ctx context.Context, i *instance) (*start, error) {
	defer i.close()
	if err := i.open(ctx); err != nil {
		if ctx.Err() != nil { // The node was stopped during startup.
			return nil, nil
		}
		return i.restart(ctx, err)
	}
	i.Logger.Info("serving", "name", i.Name, "http", i.http.Addr().String(), "peer", i.peer.Addr().String(), "version", Version())
	meanwhile, stop := context.WithCancel(ctx)
	var background sync.WaitGroup
	background.Go(func() {
		if s.AwaitReady(meanwhile) == nil {
			i.Logger.Info("ready", "name", i.Name, "url", s.URL())
			i.warnReplicas()
		}
	})
	err := i.run(ctx, &s.client)
	stop()
	background.Wait()
	switch {
	case errors.Is(err, membership.ErrKey):
		err = fmt.Errorf("%w: all nodes of a cluster need the same %s", err, i.setting("Token"))
	case errors.Is(err, membership.ErrTwoClusters):
		err = fmt.Errorf("%w: list the nodes of only one cluster in %s", err, i.setting("Cluster.Join"))
	}
	return i.restart(ctx, err)
}

// warnReplicas warns if Cluster.Replicas differs from the cluster's replication factor. The setting takes effect
// only on the node that bootstraps the cluster.
func (i *instance) warnReplicas() {
	asked := i.Cluster.Replicas
	r := i.process.Node.Ring()
	if asked == 0 || r == nil || r.Record().Replicas == asked {
		return
	}
	i.Logger.Warn(fmt.Sprintf("%s is ignored because the cluster already exists; change the replication factor with: thunderdb replicas %d",
		i.setting("Cluster.Replicas"), asked), "replicas", r.Record().Replicas)
}
