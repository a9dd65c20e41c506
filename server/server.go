// Package server puts a node together: its store, its listeners and its place in the gossip
// pool. It is what `thunderdb serve` starts, and what other programs start to have a node
// of their own.
//
// A [Server] installs no signal handlers, ends no process and has no global state: there
// may be several in one process.
package server

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/membership"
)

// Server is one node. Its methods are safe for concurrent use, but for Run and Close.
type Server struct {
	first   *instance
	clients *clientsFile
	client  Client
	ended   chan struct{} // closed when Run has returned
}

// ErrEnded is returned by AwaitReady when the node has ended: Run says why.
var ErrEnded = errors.New("the node has ended")

// New returns a node with its listeners open, so that its addresses are known. Run starts
// it; where that is never called, Close releases them. The error names the field of the
// configuration that is wrong.
func New(cfg Config) (*Server, error) {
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
	first, err := newInstance(start{Config: cfg, memory: memory, secret: secret, clients: &clients.clients})
	if err != nil {
		return nil, err
	}
	return &Server{first: first, clients: clients, ended: make(chan struct{})}, nil
}

// Close releases a node that was not run, and is not to be.
func (s *Server) Close() { s.first.close() }

// HTTPAddr returns an address at which clients on this machine reach the node.
func (s *Server) HTTPAddr() string {
	addr := s.first.http.Addr().(*net.TCPAddr)
	ip := addr.IP
	if ip.IsUnspecified() {
		ip = net.IPv4(127, 0, 0, 1)
	}
	return net.JoinHostPort(ip.String(), strconv.Itoa(addr.Port))
}

// RedisAddr returns where the node listens for clients that speak Redis's protocol, "" where it
// does not.
func (s *Server) RedisAddr() string {
	if s.first.redis == nil {
		return ""
	}
	return s.first.redis.Addr().String()
}

// GossipAddr returns the address that other nodes join by: see Cluster.Join.
func (s *Server) GossipAddr() string { return s.first.pool.Addr() }

// PeerAddr returns where the node listens for the other nodes.
func (s *Server) PeerAddr() string { return s.first.peer.Addr().String() }

// Client returns a client that reaches the node in this process, without HTTP. While the
// node does not run, its calls fail with client.ErrUnavailable.
func (s *Server) Client() *Client { return &s.client }

// Ready returns nil where the node serves and holds its part of the data. Else the error says
// what it waits for.
func (s *Server) Ready() error { return s.client.ready() }

// AwaitReady waits until the node is ready. The error is ctx's, or ErrEnded.
func (s *Server) AwaitReady(ctx context.Context) error {
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for {
		if s.Ready() == nil {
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

// Run opens the store and runs the node until ctx ends or the node has left its cluster,
// and returns when everything has ended. It is called once.
//
// What a node in memory holds would be gone with it. So it leaves its cluster first, which
// hands that over: as a rule in seconds, and in 15 s at most, unless the others need it for
// longer. Store.Discard has it end at once.
//
// Where the node finds that it was removed from the cluster while it was away, or that its
// store has lost what it held, it goes on as a node that never was a member.
func (s *Server) Run(ctx context.Context) error {
	defer close(s.ended)
	i := s.first
	i.memory.log(i.Logger)
	following, stop := context.WithCancel(context.WithoutCancel(ctx)) // requests come until the end
	var beside sync.WaitGroup
	beside.Go(func() { s.first.secret.follow(following, s.first.Logger) })
	beside.Go(func() { s.clients.follow(following, s.first.Logger) })
	defer beside.Wait()
	defer stop()
	for {
		next, err := s.runInstance(ctx, i)
		if next == nil || err != nil {
			return err
		}
		if i, err = nextInstance(ctx, *next); err != nil {
			if ctx.Err() != nil { // it was stopped while it waited
				return nil
			}
			return err
		}
	}
}

// runInstance runs an instance, and closes it. It returns what to go on with, nil where
// that is not wanted.
func (s *Server) runInstance(ctx context.Context, i *instance) (*start, error) {
	defer i.close()
	switch err := i.open(ctx); {
	case err != nil && ctx.Err() != nil: // it was stopped before it began
		return nil, nil
	case err != nil:
		return nil, err
	}
	i.Logger.Info("serving", "name", i.Name, "http", i.http.Addr().String(), "peer", i.peer.Addr().String(), "version", Version())
	meanwhile, stop := context.WithCancel(ctx)
	var beside sync.WaitGroup
	beside.Go(func() {
		if s.AwaitReady(meanwhile) == nil {
			i.Logger.Info("ready", "name", i.Name)
			i.warnReplicas()
		}
	})
	err := i.run(ctx, &s.client)
	stop()
	beside.Wait()
	switch {
	case errors.Is(err, membership.ErrKey):
		err = fmt.Errorf("%w: all nodes of a cluster need the same %s", err, i.setting("Token"))
	case errors.Is(err, membership.ErrTwoClusters):
		err = fmt.Errorf("%w: list the nodes of only one cluster in %s", err, i.setting("Cluster.Join"))
	}
	if err == nil || ctx.Err() != nil {
		return nil, err
	}
	return i.next(ctx, err)
}

// warnReplicas says where a node was told another number of replicas than its cluster has:
// it is the founder's word alone.
func (i *instance) warnReplicas() {
	asked, r := i.Cluster.Replicas, i.node.Ring()
	if asked == 0 || r == nil || r.Record().Replicas == asked {
		return
	}
	i.Logger.Warn(fmt.Sprintf("%s is ignored, for the cluster exists: thunderdb replicas %d changes it",
		i.setting("Cluster.Replicas"), asked), "replicas", r.Record().Replicas)
}
