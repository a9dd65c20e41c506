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

// conn is a connection to a server. redigo bounds reads by a call's own deadline, but
// not writes: for that the socket is kept.
//
// The store uses redigo because it compiles much faster than go-redis. It follows Cluster redirects itself, because it
// needs them inside pipelines.
type conn struct {
	redis.ConnWithTimeout
	socket net.Conn
}

// boundWrites has writes end at the deadline of ctx.
func (c *conn) boundWrites(ctx context.Context) error {
	deadline, _ := ctx.Deadline()
	return c.socket.SetWriteDeadline(deadline)
}

// dialFunc connects to a server, and logs in.
type dialFunc func(ctx context.Context, addr string) (*conn, error)

// dialer returns how to connect to the servers of t. It calls connected before a new
// connection is used.
func dialer(t *target, namespace string, connected func()) dialFunc {
	dial := new(net.Dialer).DialContext
	if t.tls != nil { // redigo's own handshake does not end with its context
		dial = (&tls.Dialer{Config: t.tls}).DialContext
	}
	return func(ctx context.Context, addr string) (*conn, error) {
		socket, err := dial(ctx, "tcp", addr)
		if err != nil {
			return nil, err
		}
		c, err := redis.DialContext(ctx, "tcp", addr,
			redis.DialNetDial(func(_, _ string) (net.Conn, error) { return socket, nil }),
			// A server that needs no password refuses one that comes without a user.
			redis.DialUsername(cmp.Or(t.user, "default")), redis.DialPassword(t.password),
			redis.DialDatabase(t.db), redis.DialClientName("thunderdb-"+strings.Map(printable, namespace)))
		if err != nil {
			return nil, err // it has closed the socket
		}
		connected()
		return &conn{c.(redis.ConnWithTimeout), socket}, nil
	}
}

// printable maps to - what a client's name must not have in it.
func printable(r rune) rune {
	if r <= ' ' || r > '~' {
		return '-'
	}
	return r
}

// pool is the connections to one server. It is safe for concurrent use.
type pool struct {
	addr     string
	conns    *redis.Pool
	stale    atomic.Pointer[time.Time] // when dropIdle was called last
	answered atomic.Int64              // how many exchanges the server has answered
}

// errStale tells redigo to drop an idle connection.
var errStale = errors.New("stale connection")

func newPool(addr string, dial dialFunc) *pool {
	p, size := &pool{addr: addr}, 10*runtime.GOMAXPROCS(0)
	p.conns = &redis.Pool{
		MaxActive: size, MaxIdle: size, Wait: true, IdleTimeout: 30 * time.Minute,
		DialContext: func(ctx context.Context) (redis.Conn, error) {
			c, err := dial(ctx, addr)
			if err != nil {
				return nil, err
			}
			return c, c.boundWrites(ctx) // it fails only for a closed socket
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

// dropIdle has no connection be used again that is idle now.
func (p *pool) dropIdle() { p.stale.Store(new(time.Now())) }

// exchange sends commands as one pipeline, and gives each its answer. Where there are no
// answers, each gets the error that is returned.
func (p *pool) exchange(ctx context.Context, commands []*command) error {
	closed, err := p.try(ctx, commands)
	if closed { // most likely while it was idle, which says nothing of the server now
		_, err = p.try(ctx, commands)
	}
	for _, c := range commands {
		if err != nil {
			c.reply, c.err = nil, err
		} else if says(c.err, "READONLY") {
			p.dropIdle() // after a failover, the address may lead to the new master
		}
	}
	return err
}

// try is an exchange over one connection. It reports whether the server has closed that.
func (p *pool) try(ctx context.Context, commands []*command) (closed bool, err error) {
	c, err := p.conns.GetContext(ctx)
	if err != nil {
		return false, err
	}
	defer c.Close()
	before := p.answered.Load()
	if err := pipeline(ctx, c, commands); err != nil {
		late := errors.Is(err, os.ErrDeadlineExceeded)
		// Where the server is gone, each idle connection would cost a try. Where it answers
		// others they stay, for each new one costs a renewal of the lease.
		if !late || p.answered.Load() == before {
			p.dropIdle()
		}
		return isNetwork(err) && !late, err
	}
	p.answered.Add(1)
	return false, nil
}

// pipeline writes all commands, and then reads all answers. It ends at the deadline of ctx,
// but not when that is cancelled: that would cost the connection, and so a renewal of the lease.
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
	if err := to.Flush(); err != nil { // first, for the timeout counts from the end of the write
		return err
	}
	var timeout time.Duration // 0 is none
	if deadline, ok := ctx.Deadline(); ok {
		timeout = max(time.Until(deadline), 1)
	}
	replies, err := redis.Values(redis.DoWithTimeout(to, timeout, "")) // all that are due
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
