package memcachekv

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/kv"
)

const (
	// maxConns is how many connections a store has to a server at most.
	maxConns = 32
	// maxAttempts is how often a call is tried where the server does not answer
	// as it should.
	maxAttempts = 6
)

// retryBackoff limits the pauses from the second retry on. They add up to at most 0.3 s.
var retryBackoff = sleep.Backoff{First: 20 * time.Millisecond, Max: 160 * time.Millisecond}

// server is one of the servers of a store, and the connections to it.
type server struct {
	settings
	store *Store
	index int // among the store's servers
	addr  string

	// mark is the prefix of the keys of all entries there. Connections that were
	// checked for an older one may lead to the server that had it.
	mark atomic.Pointer[string]
	// spent says that the mark is to be replaced although it is there: all
	// entries are to be dropped.
	spent atomic.Bool
	// trusted is until when the lease cannot have lapsed.
	trusted atomic.Pointer[time.Time]

	checking chan struct{} // holds one token while a check is under way
	open     chan struct{} // holds a token for each connection
	idle     chan *conn    // those that no call uses
}

func newServer(store *Store, index int, addr string) *server {
	srv := &server{
		store: store, index: index, addr: addr,
		checking: make(chan struct{}, 1),
		open:     make(chan struct{}, maxConns),
		idle:     make(chan *conn, maxConns),
	}
	srv.mark.Store(new(string))
	srv.trusted.Store(new(time.Time))
	return srv
}

// do calls fn with a connection that leads to the server with this store's
// lease and mark. For the rest it is [server.retry].
func (srv *server) do(ctx context.Context, fn func(*conn) error) error {
	return srv.retry(ctx, func(c *conn) error {
		if c.mark != srv.mark.Load() || time.Now().After(*srv.trusted.Load()) {
			if err := srv.check(ctx, c); err != nil {
				return err
			}
		}
		return fn(c)
	})
}

// retry calls fn with a connection, and again after a while with another one where it
// fails. fn must return what the connection returned. The error is one of kv's,
// wrapped.
func (srv *server) retry(ctx context.Context, fn func(*conn) error) error {
	var err error
	for attempt := range maxAttempts {
		if attempt > 1 { // a connection that was left idle may have ended long ago
			half := retryBackoff.Delay(attempt-2) / 2
			if !sleep.For(ctx, half+rand.N(half)) {
				break
			}
		}
		err = srv.once(ctx, fn)
		if err == nil || final(err) {
			return err
		}
		if ctx.Err() != nil {
			break
		}
	}
	if cause := context.Cause(ctx); cause != nil && !errors.Is(err, cause) {
		err = fmt.Errorf("%w: %w", cause, err)
	}
	return fmt.Errorf("%w: memcached %s: %w", kv.ErrUnavailable, srv.addr, err)
}

// read returns the item of a name, on a server that need not be this store's yet.
func (srv *server) read(ctx context.Context, name string) (found item, err error) {
	err = srv.retry(ctx, func(c *conn) (err error) {
		found, err = c.get(name)
		return err
	})
	return found, err
}

// final reports whether an error is no matter of the connection.
func final(err error) bool {
	return errors.Is(err, kv.ErrUnavailable) || errors.Is(err, kv.ErrFull) || errors.Is(err, kv.ErrTooLarge)
}

// once calls fn with a connection that nobody else uses, and that ends with ctx.
func (srv *server) once(ctx context.Context, fn func(*conn) error) error {
	c, err := srv.take(ctx)
	if err != nil {
		return err
	}
	release := c.bind(ctx)
	err = fn(c)
	if release() && (err == nil || final(err)) {
		srv.idle <- c
		return err
	}
	srv.end(c)
	if ctx.Err() == nil {
		srv.close() // for most probably the others have ended as well
	}
	return err
}

// take returns an idle connection, or a new one where there is none.
func (srv *server) take(ctx context.Context) (*conn, error) {
	for {
		var c *conn
		select {
		case c = <-srv.idle:
		default:
			select {
			case c = <-srv.idle:
			case srv.open <- struct{}{}:
				c, err := dial(ctx, srv.addr, srv.store.opts.Timeout/3)
				if err != nil {
					<-srv.open
				}
				return c, err
			case <-ctx.Done():
				return nil, fmt.Errorf("wait for a connection: %w", ctx.Err())
			}
		}
		if c.mark == nil || c.mark == srv.mark.Load() {
			return c, nil
		}
		srv.end(c)
	}
}

// end closes a connection that was taken.
func (srv *server) end(c *conn) {
	_ = c.Close()
	<-srv.open
}

// close closes all idle connections.
func (srv *server) close() {
	for {
		select {
		case c := <-srv.idle:
			srv.end(c)
		default:
			return
		}
	}
}
