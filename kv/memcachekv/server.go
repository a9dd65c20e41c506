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
	// maxConns is the maximum number of connections from a store to one server.
	maxConns = 32
	// maxAttempts is the maximum number of attempts per call if the connection fails or the reply is
	// unexpected.
	maxAttempts = 6
)

// retryBackoff sets the maximum delay before each retry except the first. The delays add up to at most 0.3 s.
var retryBackoff = sleep.Backoff{First: 20 * time.Millisecond, Max: 160 * time.Millisecond}

// server holds the state and the connection pool of one Memcached server.
type server struct {
	settings
	store *Store
	index int // position in Store.servers
	addr  string

	// mark is the prefix of the names of all entries on this server. A connection that was checked under an
	// older mark must not be reused, because it may lead to the previous server at this address.
	mark atomic.Pointer[string]
	// truncating is set by Truncate. It makes the next check replace the mark even if it is intact, which
	// drops all entries.
	truncating atomic.Bool
	// trusted is the time until which the lease is certainly held.
	trusted atomic.Pointer[time.Time]

	checking chan struct{} // a semaphore of size one that serializes calls to check
	open     chan struct{} // a semaphore that limits the number of open connections
	idle     chan *conn    // connections that are available for reuse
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

// do calls fn with a connection, after checking the server's lease and mark if the connection is new or
// either may have changed. It retries failures with [server.retry].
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

// retry calls fn with a connection. If that fails, it backs off and tries again with another connection. fn must
// return any error that it gets from the connection. The returned error wraps one of package kv's errors.
func (srv *server) retry(ctx context.Context, fn func(*conn) error) error {
	var err error
	for attempt := range maxAttempts {
		if attempt > 1 { // The first retry is immediate, because an idle connection may just have been stale.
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

// read returns the named item without checking the server's lease or mark, so it can be used while the store
// is opening.
func (srv *server) read(ctx context.Context, name string) (found item, err error) {
	err = srv.retry(ctx, func(c *conn) (err error) {
		found, err = c.get(name)
		return err
	})
	return found, err
}

// final reports whether err is a definite outcome rather than a connection failure, so that the call must not
// be retried.
func final(err error) bool {
	return errors.Is(err, kv.ErrUnavailable) || errors.Is(err, kv.ErrFull) || errors.Is(err, kv.ErrTooLarge)
}

// once calls fn once, with exclusive use of a connection whose I/O is interrupted when ctx is done.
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
		srv.close() // The idle connections are probably broken too.
	}
	return err
}

// take returns an idle connection, or dials a new one if there is none. It waits if maxConns
// connections are in use.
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

// end closes a connection, and frees its place in the pool.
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
