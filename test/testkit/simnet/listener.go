package simnet

import (
	"net"
	"slices"
	"syscall"
)

// backlog is how many connections may wait to be accepted.
const backlog = 128

// listener accepts connections on one port of a host.
type listener struct {
	host    *Host
	port    uint16
	closed  bool
	queue   []*conn // holds the connections that are not accepted yet
	changed signal
}

// Listen opens a listener. Port 0 means any free port. It fails only if the port is in use: a crashed
// host gets a listener that is already closed.
func (h *Host) Listen(port uint16) (net.Listener, error) {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	if port == 0 {
		port = h.ephemeralPort()
	}
	if h.listenerAt(port) != nil {
		return nil, &net.OpError{Op: "listen", Net: "tcp", Addr: h.addr(port), Err: syscall.EADDRINUSE}
	}
	l := &listener{host: h, port: port, closed: h.crashed}
	if !l.closed {
		h.listeners = append(h.listeners, l)
	}
	return l, nil
}

// listenerAt returns the open listener on a port, or nil.
func (h *Host) listenerAt(port uint16) *listener {
	for _, l := range h.listeners {
		if l.port == port {
			return l
		}
	}
	return nil
}

// Accept implements net.Listener. A paused host accepts nothing.
func (l *listener) Accept() (net.Conn, error) {
	n := l.host.net
	for {
		n.mu.Lock()
		if l.closed {
			n.mu.Unlock()
			return nil, net.ErrClosed
		}
		if len(l.queue) > 0 && !n.paused[l.host.name] {
			c := l.queue[0]
			l.queue = l.queue[1:]
			n.mu.Unlock()
			return c, nil
		}
		changed := l.changed.next()
		n.mu.Unlock()
		<-changed
	}
}

// Close implements net.Listener. It resets the connections that are not accepted yet.
func (l *listener) Close() error {
	l.host.net.mu.Lock()
	defer l.host.net.mu.Unlock()
	l.close()
	return nil
}

func (l *listener) close() {
	l.closed = true
	l.host.listeners = slices.DeleteFunc(l.host.listeners, func(other *listener) bool { return other == l })
	for _, c := range l.queue {
		c.pipe.reset()
	}
	l.queue = nil
	l.changed.notify()
}

// Addr implements net.Listener.
func (l *listener) Addr() net.Addr { return l.host.addr(l.port) }
