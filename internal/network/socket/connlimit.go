package socket

import (
	"cmp"
	"iter"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"
)

// The code in connlimit*.go bounds how many connections are open at a listener.

// ConnLimit are connections that others have opened. Where there are too many, the oldest
// are closed of the host that has most: so one host cannot keep the others out. Where no
// host has many, they are the oldest of all. The zero ConnLimit is empty, and safe for
// concurrent use.
type ConnLimit struct {
	mu      sync.Mutex         // guards what follows
	open    map[net.Conn]int64 // to its number
	entered int64              // the number of the last one
}

// Client is a connection that knows what its client does. It is judged by that, and not
// by its age.
type Client interface {
	// WaitsSince returns since when the server has waited for the client, in Unix
	// nanoseconds; and false where it does not, for then the connection stays.
	WaitsSince() (nanoseconds int64, waits bool)
	// Cut closes the connection at once, whatever the client has not read.
	Cut()
}

// Evictable is a Client that closes in its own way when it is chosen to make room.
type Evictable interface {
	// Evict must not block, and must close the connection soon.
	Evict()
}

// Enter takes in a connection, so that there are at most most. It returns those that it
// has closed for that. Leave is to be called for each that has entered, closed or not.
func (c *ConnLimit) Enter(conn net.Conn, most int) (closed []net.Conn) {
	c.mu.Lock()
	if c.open == nil {
		c.open = make(map[net.Conn]int64)
	}
	c.entered++
	c.open[conn] = c.entered
	if len(c.open) > most {
		closed = c.oldest(most)
	}
	for _, other := range closed {
		delete(c.open, other)
	}
	c.mu.Unlock()
	for _, other := range closed {
		switch client := other.(type) {
		case Evictable:
			client.Evict()
		case Client:
			client.Cut()
		default:
			_ = other.Close() // whoever serves it sees that
		}
	}
	return closed
}

// Leave takes out a connection. It does nothing where that has not entered.
func (c *ConnLimit) Leave(conn net.Conn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.open, conn)
}

// All returns the connections. While they are looked at, none can enter or leave.
func (c *ConnLimit) All() iter.Seq[net.Conn] {
	return func(yield func(net.Conn) bool) {
		c.mu.Lock()
		defer c.mu.Unlock()
		maps.Keys(c.open)(yield)
	}
}

// patience is how long a request has to arrive that is on its way when its server ends.
const patience = 200 * time.Millisecond

// CloseUnused closes, in a moment, the connections that are unused then. It is for an
// http.Server that is to be shut down: Shutdown waits up to five seconds for those on which
// nothing was asked yet, and HTTP clients dial more connections than they use.
func (c *ConnLimit) CloseUnused(unused func(net.Conn) bool) {
	time.AfterFunc(patience, func() {
		for conn := range c.All() {
			if unused(conn) {
				_ = conn.Close() // nobody waits for it
			}
		}
	})
}

// oldest returns the connections to close where most are allowed. The caller holds mu.
func (c *ConnLimit) oldest(most int) (conns []net.Conn) {
	type aged struct {
		net.Conn
		since int64 // a time or, where all are of another kind than Client, a number
	}
	var all, crowd []aged // crowd is from the host that has most
	byHost := make(map[netip.Addr][]aged)
	for conn, since := range c.open {
		if client, ok := conn.(Client); ok {
			if since, ok = client.WaitsSince(); !ok {
				continue
			}
		}
		host := Host(conn)
		all = append(all, aged{conn, since})
		byHost[host] = append(byHost[host], aged{conn, since})
		if len(byHost[host]) > len(crowd) {
			crowd = byHost[host]
		}
	}
	many := most / 32
	if len(crowd) <= many {
		crowd = all
	}
	slices.SortFunc(crowd, func(a, b aged) int { return cmp.Compare(a.since, b.since) })
	count := 1
	if most >= 1024 {
		count += many // for it takes a while to look at all
	}
	for _, old := range crowd[:min(len(crowd), count)] {
		conns = append(conns, old.Conn)
	}
	return conns
}

// Host returns the address at the other end of a TCP connection, without its port; of
// others the zero address.
func Host(conn net.Conn) netip.Addr {
	if tcp, ok := conn.RemoteAddr().(*net.TCPAddr); ok {
		return tcp.AddrPort().Addr().Unmap()
	}
	return netip.Addr{}
}
