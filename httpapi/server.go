// Package httpapi implements ThunderDB's HTTP API. It translates requests into operations on a [Node], and errors
// into status codes and problem documents.
//
// It may change in any release. To embed a node, use package server. To call the API, use package client.
//
// A failure never looks like a success. If a write's outcome is unknown, the response says so, and an interrupted
// stream lacks its final line. The rules about keys and values are in package service.
//
// A PUT of a key passes through routes.go (its path and permissions) and key.go, which parses it and calls
// [service.Session.Do]. The comment of package service has the next steps.
package httpapi

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gorilla/mux"
	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/thunderdb/thunderdb/console"
	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/limits/clientmem"
	"github.com/thunderdb/thunderdb/internal/network/httpconn"
	"github.com/thunderdb/thunderdb/internal/network/socket"
	"github.com/thunderdb/thunderdb/service"
	"github.com/thunderdb/thunderdb/service/lineage"
)

// Server is an http.Handler that serves the HTTP API. It can be used as soon as it is created, and responds with
// 503 until the node is ready.
type Server struct {
	limits   Limits
	timeouts Timeouts
	now      func() time.Time
	node     Node // used directly for cluster routes and bulk loads
	service  *service.Service
	receipts *lineage.Receipts

	name         string
	accepts      func(token string) bool // Config.Accepts
	clients      *auth.Clients
	known        func(host string) bool // Config.KnownHost
	origins      http.CrossOriginProtection
	pages        *corsPolicy // Config.AllowOrigin; a route has it only if it is open
	head         []byte      // the header lines of every response
	logger       hclog.Logger
	writeHeaders map[string]writeHeader
	metrics      *metrics
	console      http.Handler
	routes       []route     // all routes, starting with /v1/kv/{key}
	router       *mux.Router // matches the routes other than /v1/kv/{key}
	inFlight     atomic.Int64
	loads        atomic.Int64 // bulk loads in progress, not counted in inFlight
	watches      atomic.Int64 // open watches, not counted in inFlight
	conns        socket.ConnLimit
	memory       *clientmem.Memory
	spareUsed    atomic.Int64 // bytes; see spareMemory

	stopping   context.Context // canceled when shutdown starts
	beginDrain context.CancelFunc
}

// New returns a server for n, without starting any goroutines. The server adds its metrics to registry, and
// exposes the whole registry at /metrics. Each server needs its own registry.
func New(cfg Config, n Node, logger hclog.Logger, registry *prometheus.Registry) (*Server, error) {
	cfg, err := cfg.withDefaults()
	if err != nil {
		return nil, fmt.Errorf("http api: %w", err)
	}
	s := &Server{
		limits: cfg.Limits, timeouts: cfg.Timeouts, now: cfg.Now,
		node: n, name: n.Name(), accepts: cfg.Accepts, clients: (*auth.Clients)(cfg.Clients), known: cfg.KnownHost, logger: logger,
		writeHeaders: writeHeaders(), console: console.Handler(), memory: clientmem.New(cfg.Memory, cfg.Timeouts.Request),
	}
	s.stopping, s.beginDrain = context.WithCancel(context.Background())
	s.service = service.New(service.Config{
		Limits: service.Limits{
			Key: s.limits.Key, Value: s.limits.Value, Keys: s.limits.BatchOps,
			Reply: max(int(s.memory.Size()/16), 2*s.limits.Value), // A reply is buffered in full.
		},
		Memory: s.memory, InFlight: &s.inFlight, Timeout: s.timeouts.Request, Now: cfg.Now, Logger: logger,
	}, n)
	s.receipts = lineage.New(n, cfg.Now)
	s.service.ReportHolders(s.holders())
	s.head = appendLine(s.head, "Cache-Control", "no-cache")
	s.head = appendLine(s.head, headerNosniff, "nosniff")
	s.head = appendLine(s.head, headerNode, s.name)
	s.metrics = newMetrics(registry, cfg.Software, s.inFlight.Load)
	s.router = mux.NewRouter().UseEncodedPath()
	s.pages = newCORSPolicy(cfg.AllowOrigin)
	s.routes = s.newRoutes(registry, s.pages)
	return s, nil
}

// Serve serves connections from l until ctx is done. It then closes l, and gives requests in flight up to
// Timeouts.Drain to finish. If any remain, it aborts them and returns an error. It returns only after all
// handlers have returned.
func (s *Server) Serve(ctx context.Context, l net.Listener) error {
	// Requests outlive ctx so that they can drain. stop cancels any that remain afterward.
	requests, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	var connections sync.WaitGroup // Tracks each connection's goroutine, and the one that runs Relieve.
	server := s.httpServer(requests, &connections)
	l = &onceClosed{Listener: l, close: sync.OnceValue(l.Close)}
	served := make(chan error, 1)
	go func() { served <- server.Serve(s.listener(l)) }()
	connections.Go(func() {
		s.memory.Relieve(requests, &s.conns, func() bool { return s.inFlight.Load() >= int64(s.limits.InFlight) })
	})
	var err error
	select {
	case err = <-served:
		err = fmt.Errorf("serve http: %w", errors.Join(err, server.Close()))
	case <-ctx.Done():
		// The listener closes first, or a client that is told to reconnect could end up in its backlog.
		err = l.Close()
		if ended := <-served; !errors.Is(ended, net.ErrClosed) {
			s.logger.Debug("the listener has ended", "error", ended)
		}
		err = errors.Join(err, s.drain(ctx, server))
	}
	stop()
	connections.Wait()
	return err
}

// onceClosed is a listener that both Serve and net/http may close.
type onceClosed struct {
	net.Listener
	close func() error
}

func (l *onceClosed) Close() error { return l.close() }

// listener wraps l to return the *httpconn.Conn connections that httpServer requires.
func (s *Server) listener(l net.Listener) net.Listener {
	return httpconn.Listener{Listener: l, Admit: s.admitHeader}
}

// httpServer returns an http.Server that derives request contexts from ctx, and tracks its open connections in
// connections.
func (s *Server) httpServer(ctx context.Context, connections *sync.WaitGroup) *http.Server {
	connContext := httpconn.NewContext
	if s.accepts != nil {
		connContext = s.guardedContext
	}
	return &http.Server{
		Handler:        s,
		ReadTimeout:    s.timeouts.Read,
		WriteTimeout:   s.timeouts.Write,
		IdleTimeout:    s.timeouts.Idle,
		MaxHeaderBytes: s.limits.Header,
		ErrorLog:       s.logger.StandardLogger(&hclog.StandardLoggerOptions{ForceLevel: hclog.Debug}),
		BaseContext:    func(net.Listener) context.Context { return ctx },
		ConnContext:    connContext,
		ConnState: func(c net.Conn, state http.ConnState) {
			c.(*httpconn.Conn).Follow(state)
			switch state {
			case http.StateNew:
				connections.Add(1)
				s.conns.Enter(c, s.limits.Connections)
			case http.StateClosed:
				s.conns.Leave(c)
				connections.Done()
			}
		},
		// Handle "OPTIONS *" like any other request.
		DisableGeneralOptionsHandler: true,
	}
}

// drain stops a server gracefully. Each busy connection gets one more response, with Connection: close.
// Shutdown alone would drop the requests that are on their way.
func (s *Server) drain(ctx context.Context, server *http.Server) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), s.timeouts.Drain)
	defer cancel()
	s.beginDrain()
	s.conns.AwaitQuiet(ctx, func(c net.Conn, t time.Time) bool { return c.(*httpconn.Conn).ActiveSince(t) })
	s.conns.CloseUnused(func(c net.Conn) bool { return c.(*httpconn.Conn).Unused() })
	err := server.Shutdown(ctx)
	if err == nil {
		return nil
	}
	left := s.inFlight.Load() + s.loads.Load()
	if left == 0 { // The remaining requests are still arriving or waiting for memory, and have had no effect.
		return server.Close()
	}
	return fmt.Errorf("drain http: %d requests aborted: %w", left, errors.Join(err, server.Close()))
}
