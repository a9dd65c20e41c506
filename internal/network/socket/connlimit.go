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

// ConnLimit limits the number of accepted connections. Above the limit, it closes the oldest connections of the
// host that has the most, so that one host cannot lock out the others. If no host has many, it closes the oldest
// overall. The zero value is ready to use, and it is safe for concurrent use.
type ConnLimit struct {
	mu      sync.Mutex         // guards the fields below
	open    map[net.Conn]int64 // each connection's sequence number
	entered int64              // the last sequence number assigned
}

// Client is a connection that tracks its client's activity. ConnLimit ranks it by idle time instead of by age.
type Client interface {
	// WaitsSince returns when the server started waiting for the client, in Unix nanoseconds. If the server is
	// not waiting, it returns false, and the connection is not evicted.
	WaitsSince() (nanoseconds int64, waits bool)
	// Cut closes the connection immediately, even if the client has not read everything.
	Cut()
}

// Evictable is a Client that closes in its own way when it is chosen to make room.
type Evictable interface {
	// Evict must not block, and must close the connection soon.
	Evict()
}

// Enter registers a connection. If that exceeds limit, it closes some connections and returns them. The caller
// must call Leave for every registered connection, including those closed here.
func (c *ConnLimit) Enter(conn net.Conn, limit int) (closed []net.Conn) {
	c.mu.Lock()
	if c.open == nil {
		c.open = make(map[net.Conn]int64)
	}
	c.entered++
	c.open[conn] = c.entered
	if len(c.open) > limit {
		closed = c.oldest(limit)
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
			_ = other.Close() // The goroutine that serves it gets an error.
		}
	}
	return closed
}

// Leave unregisters a connection. It ignores one that is not registered.
func (c *ConnLimit) Leave(conn net.Conn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.open, conn)
}

// All iterates over the registered connections. Enter and Leave block during the iteration.
func (c *ConnLimit) All() iter.Seq[net.Conn] {
	return func(yield func(net.Conn) bool) {
		c.mu.Lock()
		defer c.mu.Unlock()
		maps.Keys(c.open)(yield)
	}
}

// patience is how long a server that is shutting down waits for requests that are already in transit.
const patience = 200 * time.Millisecond

// CloseUnused closes the connections that are still unused after a short delay. Call it before
// http.Server.Shutdown, which would wait up to five seconds for connections that never carried a request. HTTP
// clients often open such spare connections.
func (c *ConnLimit) CloseUnused(unused func(net.Conn) bool) {
	time.AfterFunc(patience, func() {
		for conn := range c.All() {
			if unused(conn) {
				_ = conn.Close()
			}
		}
	})
}

// oldest selects the connections to close when limit is exceeded. The caller must hold mu.
func (c *ConnLimit) oldest(limit int) (conns []net.Conn) {
	type aged struct {
		net.Conn
		since int64 // the start of the wait for a Client, and otherwise the sequence number
	}
	var all, crowd []aged // crowd holds the connections of the host that has the most.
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
	many := limit / 32
	if len(crowd) <= many {
		crowd = all
	}
	slices.SortFunc(crowd, func(a, b aged) int { return cmp.Compare(a.since, b.since) })
	count := 1
	if limit >= 1024 {
		count += many // Close a batch, because scanning all connections is slow.
	}
	for _, old := range crowd[:min(len(crowd), count)] {
		conns = append(conns, old.Conn)
	}
	return conns
}

// Host returns the remote IP address of a TCP connection, or the zero address for any other connection.
func Host(conn net.Conn) netip.Addr {
	if tcp, ok := conn.RemoteAddr().(*net.TCPAddr); ok {
		return tcp.AddrPort().Addr().Unmap()
	}
	return netip.Addr{}
}
