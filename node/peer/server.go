package peer

import (
	"context"
	"errors"
	"log"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/internal/base/logthrottle"
	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/network/tlsconn"
)

// Limits of the peer listener's HTTP server.
const (
	readHeaderTimeout = 5 * time.Second
	// readTimeout limits the time to read a whole request. writeTimeout limits the time to write each chunk of
	// a response.
	readTimeout    = 10 * time.Second
	writeTimeout   = 10 * time.Second
	idleTimeout    = 2 * idleConn
	maxHeaderBytes = 16 << 10
)

// Server accepts connections from other nodes, and serves their calls, scans and control calls.
type Server struct {
	cfg     ServerConfig
	handler Handler

	group   sync.WaitGroup // requests and sessions in progress
	callers callers
	tls     tlsconn.Anonymous

	mu       sync.Mutex // guards all below
	draining bool
	sessions map[*session]struct{}
}

// NewServer returns a server that passes calls and scans to h. Call [Server.Serve] to start it.
func NewServer(cfg ServerConfig, h Handler) *Server {
	return &Server{cfg: cfg.withDefaults(), handler: h, sessions: map[*session]struct{}{}}
}

// Serve accepts connections on l until ctx is done, and then closes l. Requests in progress get
// ServerConfig.Drain to finish before they are canceled. Serve returns once all its connections are closed and
// its goroutines have exited. It returns an error if the listener failed. It may be called only once.
func (s *Server) Serve(ctx context.Context, l net.Listener) error {
	work, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	hs := s.httpServer(work)
	served := make(chan error, 1)
	go func() { served <- hs.Serve(l) }()
	var err error
	select {
	case <-ctx.Done():
		s.drain(work, stop, hs)
		err = <-served
	case err = <-served:
		s.drain(work, stop, hs)
	}
	if errors.Is(err, http.ErrServerClosed) {
		return nil
	}
	return err
}

func (s *Server) httpServer(work context.Context) *http.Server {
	warnings := s.cfg.Logger.StandardWriter(&hclog.StandardLoggerOptions{ForceLevel: hclog.Warn})
	return &http.Server{
		Handler:     s.routes(),
		BaseContext: func(net.Listener) context.Context { return work },
		ErrorLog:    log.New(&logthrottle.Lines{To: warnings}, "", 0),
		ConnContext: withCaller,
		ConnState: func(conn net.Conn, state http.ConnState) {
			s.follow(conn, state)
		},
		ReadHeaderTimeout: timelimit.Of(readHeaderTimeout),
		ReadTimeout:       timelimit.Of(readTimeout),
		WriteTimeout:      timelimit.Of(writeTimeout),
		IdleTimeout:       idleTimeout,
		MaxHeaderBytes:    maxHeaderBytes,
	}
}

// drain stops accepting requests, and waits for those in progress. After cfg.Drain it calls stop to cancel
// their context, work, and closes their connections.
func (s *Server) drain(work context.Context, stop context.CancelFunc, hs *http.Server) {
	s.refuse()
	s.callers.unauthenticated.CloseUnused(func(net.Conn) bool { return true })
	drained := make(chan struct{})
	go func() {
		defer close(drained)
		_ = hs.Shutdown(work) // An error only means that the drain timed out.
		s.group.Wait()
	}()
	timer := time.NewTimer(s.cfg.Drain)
	defer timer.Stop()
	select {
	case <-drained:
	case <-timer.C:
		stop()
		s.abort()
		_ = hs.Close()
		<-drained
	}
}

// isDraining reports whether the server is shutting down.
func (s *Server) isDraining() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.draining
}

// expect sets the read deadline of conn; the zero time means none. During shutdown it does nothing, so that it
// cannot undo the deadline that interrupts all reads.
func (s *Server) expect(conn net.Conn, until time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.draining {
		_ = conn.SetReadDeadline(until) // This fails only if the connection is closed.
	}
}

// refuse starts the shutdown. Each session finishes its current frame, but cannot read another.
func (s *Server) refuse() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.draining = true
	for t := range s.sessions {
		_ = t.conn.SetReadDeadline(time.Unix(1, 0)) // This fails only if the connection is closed.
	}
}

// abort closes the connections of all sessions.
func (s *Server) abort() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for t := range s.sessions {
		_ = t.conn.Close()
	}
}

// begin registers a request in s.group. It returns false instead if the server is shutting down.
func (s *Server) begin() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.draining {
		s.group.Add(1)
	}
	return !s.draining
}

// enroll registers t, so that shutdown can interrupt it. It returns false if the server is already shutting
// down.
func (s *Server) enroll(t *session) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.draining {
		s.sessions[t] = struct{}{}
	}
	return !s.draining
}

func (s *Server) dismiss(t *session) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.sessions, t)
}
