package rediskv

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"os"
	"runtime"
	"strings"
	"sync/atomic"
	"time"

	"github.com/gomodule/redigo/redis"
)

// conn is a connection to a server. It keeps the socket in order to set write deadlines, because redigo
// supports per-call timeouts only for reads.
//
// The store uses redigo because it compiles much faster than go-redis. The store follows Cluster redirects
// itself, because it needs them inside pipelines.
type conn struct {
	redis.ConnWithTimeout
	socket net.Conn
}

// boundWrites sets the socket's write deadline to ctx's deadline.
func (c *conn) boundWrites(ctx context.Context) error {
	deadline, _ := ctx.Deadline()
	return c.socket.SetWriteDeadline(deadline)
}

// dialFunc connects to a server and authenticates.
type dialFunc func(ctx context.Context, addr string) (*conn, error)

// dialer returns a dialFunc for the servers of t. That function calls connected before it returns each new
// connection.
func dialer(t *target, namespace string, connected func()) dialFunc {
	dial := new(net.Dialer).DialContext
	if t.tls != nil { // Do the TLS handshake here, because redigo's handshake ignores the context.
		dial = (&tls.Dialer{Config: t.tls}).DialContext
	}
	return func(ctx context.Context, addr string) (*conn, error) {
		socket, err := dial(ctx, "tcp", addr)
		if err != nil {
			return nil, err
		}
		c, err := redis.DialContext(ctx, "tcp", addr,
			redis.DialNetDial(func(_, _ string) (net.Conn, error) { return socket, nil }),
			// Always name a user. A server that needs no password rejects AUTH with only a password.
			redis.DialUsername(cmp.Or(t.user, "default")), redis.DialPassword(t.password),
			redis.DialDatabase(t.db), redis.DialClientName("thunderdb-"+strings.Map(printable, namespace)))
		if err != nil {
			return nil, err // redigo has closed the socket.
		}
		connected()
		return &conn{c.(redis.ConnWithTimeout), socket}, nil
	}
}

// printable replaces a character that Redis forbids in client names with '-'.
func printable(r rune) rune {
	if r <= ' ' || r > '~' {
		return '-'
	}
	return r
}

// pool is a connection pool for one server. It is safe for concurrent use.
type pool struct {
	addr     string
	conns    *redis.Pool
	stale    atomic.Pointer[time.Time] // the time of the latest call to dropIdle
	answered atomic.Int64              // how many exchanges the server has answered
}

// errStale tells redigo to drop an idle connection.
var errStale = errors.New("stale connection")

func newPool(addr string, dial dialFunc) *pool {
	p := &pool{addr: addr}
	size := 10 * runtime.GOMAXPROCS(0)
	p.conns = &redis.Pool{
		MaxActive: size, MaxIdle: size, Wait: true, IdleTimeout: 30 * time.Minute,
		DialContext: func(ctx context.Context) (redis.Conn, error) {
			c, err := dial(ctx, addr)
			if err != nil {
				return nil, err
			}
			return c, c.boundWrites(ctx) // This fails only if the socket is closed.
		},
		TestOnBorrowContext: func(ctx context.Context, c redis.Conn, used time.Time) error {
			if stale := p.stale.Load(); stale != nil && !used.After(*stale) {
				return errStale
			}
			return c.(*conn).boundWrites(ctx)
		},
	}
	return p
}

// dropIdle marks all currently idle connections as stale, so that they are never reused.
func (p *pool) dropIdle() { p.stale.Store(new(time.Now())) }

// exchange sends commands as one pipeline, and stores each reply in its command. If the pipeline fails, it
// stores the error in every command, and also returns it.
func (p *pool) exchange(ctx context.Context, commands []*command) error {
	closed, err := p.try(ctx, commands)
	if closed { // The connection was probably closed while idle, so the server may be fine.
		_, err = p.try(ctx, commands)
	}
	for _, c := range commands {
		if err != nil {
			c.reply = nil
			c.err = err
		} else if isRedisError(c.err, "READONLY") {
			p.dropIdle() // After a failover, a new connection may reach the new master.
		}
	}
	return err
}

// try sends commands over one pooled connection. closed reports that the connection broke, as opposed to
// timing out.
func (p *pool) try(ctx context.Context, commands []*command) (closed bool, err error) {
	c, err := p.conns.GetContext(ctx)
	if err != nil {
		return false, err
	}
	defer c.Close()
	before := p.answered.Load()
	if err := pipeline(ctx, c, commands); err != nil {
		late := errors.Is(err, os.ErrDeadlineExceeded)
		// If the server is gone, drop the idle connections, because each would waste an attempt. Keep them after a
		// timeout if the server is answering other calls, because every new connection forces a lease renewal.
		if !late || p.answered.Load() == before {
			p.dropIdle()
		}
		return isNetwork(err) && !late, err
	}
	p.answered.Add(1)
	return false, nil
}

// pipeline writes all commands, and then reads all replies. It honors ctx's deadline but ignores
// cancellation, because aborting would discard the connection, and a new connection forces a lease renewal.
func pipeline(ctx context.Context, to redis.Conn, commands []*command) error {
	for _, c := range commands {
		if c.asking {
			if err := to.Send("ASKING"); err != nil {
				return err
			}
		}
		if err := to.Send(c.name, c.args...); err != nil {
			return err
		}
	}
	// Flush before computing the read timeout, which starts only when the write is done.
	if err := to.Flush(); err != nil {
		return err
	}
	var timeout time.Duration // 0 means no timeout.
	if deadline, ok := ctx.Deadline(); ok {
		timeout = max(time.Until(deadline), 1)
	}
	// An empty command makes redigo read all pending replies.
	replies, err := redis.Values(redis.DoWithTimeout(to, timeout, ""))
	if err != nil {
		return err
	}
	for _, c := range commands {
		if c.asking {
			replies = replies[1:]
		}
		c.answer(replies[0])
		replies = replies[1:]
	}
	return nil
}
