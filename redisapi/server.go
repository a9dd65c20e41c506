// Package redisapi serves a node to Redis clients over RESP2 and RESP3.
//
// It may change in any release. To embed a node, use package server.
//
// This package handles connections, pipelines and Pub/Sub. It delegates key operations to package service.
//
// A request passes through conn.go (dispatch), pipeline.go and sequence.go (ordering), the connection's
// service.Session and retry.go (which errors clients may retry). table.go lists the server's own commands.
//
// For a SET, package command builds a write, and pipeline.go passes it to [service.Session.Start] together
// with the operations of adjacent commands. The comment of package service has the next steps.
package redisapi

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"golang.org/x/sync/errgroup"

	"github.com/thunderdb/thunderdb/httpapi"
	"github.com/thunderdb/thunderdb/internal/base/oserr"
	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/budget"
	"github.com/thunderdb/thunderdb/internal/limits/clientmem"
	"github.com/thunderdb/thunderdb/internal/network/httpconn"
	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/internal/network/socket"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/ring"
	"github.com/thunderdb/thunderdb/service"
	"github.com/thunderdb/thunderdb/service/redis/command"
	"github.com/thunderdb/thunderdb/service/redis/discovery"
	"github.com/thunderdb/thunderdb/service/watch/notify"
	"github.com/thunderdb/thunderdb/service/watch/tracking"
)

// Node is the part of [node.Node] that a Server uses. [httpapi.Node] documents the guarantees of the methods
// that the two interfaces share.
type Node interface {
	service.Node
	Status(ctx context.Context) (node.Status, error)
	Ring() *ring.Ring
	Serves() error
	Reaches() error
	// Expired returns the number of expired entries that the node has removed.
	Expired() int64
	// LastTransfer returns when a transfer of a large value to or from a member last made progress.
	LastTransfer(member string) time.Time
}

// Config holds the settings of a Server. Its zero value is ready to use.
type Config struct {
	// Software is the version of this binary.
	Software string
	// Accepts reports whether a token is the cluster token, which has all permissions. If it is
	// nil, clients need no token.
	Accepts func(token string) bool
	// Clients holds tokens with fewer permissions. It may be nil, and requires Accepts.
	Clients *httpapi.Clients
	// Value is the maximum size of a value in bytes; 0 means 1 MiB.
	Value int
	// Connections limits open connections; 0 means 65,536. Above the limit, the connections that have been idle
	// longest are closed.
	Connections int
	// Memory is the budget for large requests and replies; nil means 1 GiB.
	Memory *budget.Budget
	// Now is the clock by which keys expire; nil means time.Now.
	Now func() time.Time
	// Drain is how long commands in flight may take at shutdown; 0 means 10 s.
	Drain time.Duration
	// StrictOrder keeps pipelined commands in order across keys even where that is not the default: on the ports
	// for Redis Cluster clients, and if the service runs commands per key.
	StrictOrder bool
	// MemoryUsage returns used_memory and maxmemory for INFO, in bytes. If it is nil, INFO reports
	// the Go heap and its limit.
	MemoryUsage func() (used, limit int64)
	// Eviction returns maxmemory_policy and evicted_keys. If it is nil, the policy is noeviction.
	Eviction func() (policy string, evicted int64)
	// NotifyKeyspaceEvents is the default of notify-keyspace-events. An invalid value selects no events.
	NotifyKeyspaceEvents string
	// PublicSentinel lets clients without a token look up addresses with SENTINEL commands.
	PublicSentinel bool
}

const (
	maxArgs        = 1 << 20          // maximum number of arguments in a command
	requestTimeout = 10 * time.Second // time limit for each request to the node
)

// Server serves Redis clients on behalf of a node. While the node is not ready, it replies with errors. It
// implements [prometheus.Collector] to export its metrics.
type Server struct {
	cfg      Config
	node     Node
	service  *service.Service
	logger   hclog.Logger
	commands table
	metrics  metrics
	limits   resp.Limits
	started  time.Time

	sentinel         *discovery.Sentinel // nil if the node has none
	sentinelCommands command.Index[*row] // the commands available on the Sentinel port
	eventSubscribers subscribers         // subscribers that receive only this node's Sentinel events
	reportedReplica  atomic.Bool         // whether any connection may have discovery.sawReplica set

	subscribers subscribers
	notifier    notifier
	tracker     *tracking.Tracker
	shardMap    *discovery.ShardTracker // nil without cluster ports
	stats       stats

	draining atomic.Bool // see drain.go

	conns  socket.ConnLimit
	byID   sync.Map // maps client IDs to *conn
	idBase int64
	lastID atomic.Int64                  // the most recent client ID, as an offset from idBase
	ports  [standbyPort + 1]atomic.Int64 // the TCP port number of each listener
	memory *clientmem.Memory
}

// New returns a Server for n. It starts no goroutines; call [Server.ServeAll] to accept clients.
func New(cfg Config, n Node, logger hclog.Logger) *Server {
	if cfg.Value == 0 {
		cfg.Value = 1 << 20
	}
	if cfg.Connections == 0 {
		cfg.Connections = 1 << 16
	}
	if cfg.Memory == nil {
		cfg.Memory = budget.New(1 << 30)
	}
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	if cfg.Drain == 0 {
		cfg.Drain = timelimit.Of(10 * time.Second)
	}
	s := &Server{
		cfg: cfg, node: n, logger: logger, commands: newTable(), metrics: newMetrics(), started: time.Now(), idBase: firstClientID(),
		memory: clientmem.New(cfg.Memory, requestTimeout),
		stats:  stats{errors: map[string]int64{}},
	}
	s.service = service.New(service.Config{
		Limits: service.Limits{Key: command.MaxKey, Value: cfg.Value}, Memory: s.memory, Timeout: timelimit.Of(requestTimeout), Now: cfg.Now, Logger: logger,
	}, n)
	s.limits = resp.Limits{Args: maxArgs, ArgBytes: cfg.Value, Bytes: s.service.MaxCommandBytes(), Exempt: command.IsPayload}
	s.sentinel = s.service.Sentinel
	if cfg.PublicSentinel {
		s.commands.allowPublicDiscovery()
	}
	s.sentinelCommands = newSentinelCommands(s.commands.rows, cfg.PublicSentinel)
	flags, _ := notify.ParseFlags(cfg.NotifyKeyspaceEvents)
	s.notifier.s = s
	s.notifier.bus = s.service.Notifications
	s.notifier.syncs = make(chan chan struct{})
	s.notifier.flags.Store(&flags)
	s.service.Roster.Local = localClients{s: s}
	s.tracker = s.newTracker()
	s.shardMap = s.newShardMap()
	s.service.ReportHolders(s.holders())
	s.service.Top.Clients = func() int { return len(s.clientsWhere()) }
	return s
}

// Serve is [Server.ServeAll] for a server that has only the Redis port.
func (s *Server) Serve(ctx context.Context, l net.Listener) error {
	return s.ServeAll(ctx, Listeners{Redis: l})
}

// Listeners has a listener for each kind of client. Any may be nil.
type Listeners struct {
	// Redis accepts ordinary clients. On Sentinel, the server acts only as a Redis Sentinel.
	Redis, Sentinel net.Listener
	// Cluster accepts Redis Cluster clients, and Standby accepts the cluster clients of a failed node. Both
	// require a node created by package server, which advertises their addresses.
	Cluster, Standby net.Listener
}

// ServeAll serves clients on several listeners, which share tokens and limits, until ctx is done or any listener fails.
// It then closes the listeners, gives commands in flight up to Config.Drain to finish, and closes the connections. It
// returns once all of them are closed.
func (s *Server) ServeAll(ctx context.Context, l Listeners) error {
	if s.shardMap == nil && (l.Cluster != nil || l.Standby != nil) {
		return errors.New("serve Redis Cluster clients: the node advertises no ports for them")
	}
	byPort := []net.Listener{redisPort: l.Redis, sentinelPort: l.Sentinel, clusterPort: l.Cluster, standbyPort: l.Standby}
	// Commands get their own context so that they can finish after ctx is done. stop cancels any that are still
	// running after Config.Drain.
	commands, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	var connections, beside sync.WaitGroup
	beside.Go(func() { s.memory.Relieve(commands, &s.conns, func() bool { return false }) })
	beside.Go(func() { s.notifier.run(commands) })
	beside.Go(func() { s.expel(commands) })
	beside.Go(func() { s.shedClients(commands) })
	beside.Go(func() { s.sampleRate(commands) })
	if s.shardMap != nil {
		beside.Go(func() { s.shardMap.Run(commands) })
	}
	err := s.acceptAll(ctx, commands, byPort, &connections)
	late := time.AfterFunc(s.cfg.Drain, func() {
		stop()
		for c := range s.conns.All() {
			c.(*conn).Cut()
		}
	})
	s.drain(commands)
	connections.Wait()
	s.tracker.Wait()
	late.Stop()
	stop()
	beside.Wait()
	return err
}

// acceptAll accepts connections on the non-nil listeners until ctx is done or one fails, and then closes them
// all. The accepted connections use commands as their context.
func (s *Server) acceptAll(ctx, commands context.Context, byPort []net.Listener, connections *sync.WaitGroup) error {
	group, ctx := errgroup.WithContext(ctx)
	for p, l := range byPort {
		if l == nil {
			continue
		}
		if addr, ok := l.Addr().(*net.TCPAddr); ok {
			s.ports[p].Store(int64(addr.Port))
		}
		group.Go(func() error {
			<-ctx.Done()
			_ = l.Close() // accept reports any other failure
			return nil
		})
		group.Go(func() error {
			err := s.accept(commands, httpconn.Listener{Listener: l}, port(p), connections)
			if ctx.Err() != nil && errors.Is(err, net.ErrClosed) {
				return nil
			}
			return err
		})
	}
	return group.Wait()
}

// accept serves each connection in its own goroutine until l fails, and returns that error. If the process is
// out of file descriptors or a connection was aborted, it pauses and retries instead.
func (s *Server) accept(ctx context.Context, l net.Listener, p port, connections *sync.WaitGroup) error {
	for {
		accepted, err := l.Accept()
		switch {
		case oserr.TooManyFiles(err), oserr.ConnectionAborted(err):
			s.logger.Warn("cannot accept a connection; check the open file limit", "error", err)
			time.Sleep(100 * time.Millisecond)
			continue
		case err != nil:
			return fmt.Errorf("accept a connection: %w", err)
		}
		c := s.newConn(ctx, accepted.(*httpconn.Conn))
		c.port = p
		c.session.Order = s.pipelineOrder(p)
		s.metrics.dropped.Add(float64(len(s.conns.Enter(c, s.cfg.Connections))))
		connections.Go(func() {
			defer s.conns.Leave(c)
			s.byID.Store(c.about.id, c)
			defer s.byID.Delete(c.about.id)
			c.serve()
		})
	}
}
