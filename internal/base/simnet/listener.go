package simnet

import "net"

// backlog is how many connections may wait to be accepted.
const backlog = 128

// listener is the listener of a host.
type listener struct{ host *Host }

// Listen opens the host's listener.
func (h *Host) Listen() net.Listener {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	h.listening = true
	return listener{h}
}

// Accept implements net.Listener. A paused host accepts nothing.
func (l listener) Accept() (net.Conn, error) {
	h := l.host
	n := h.net
	for {
		n.mu.Lock()
		if !h.listening {
			n.mu.Unlock()
			return nil, net.ErrClosed
		}
		if len(h.queue) > 0 && !n.paused[h.name] {
			c := h.queue[0]
			h.queue = h.queue[1:]
			n.mu.Unlock()
			return c, nil
		}
		changed := h.changed.next()
		n.mu.Unlock()
		<-changed
	}
}

// Close implements net.Listener. It resets the connections that are not accepted yet.
func (l listener) Close() error {
	h := l.host
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	h.listening = false
	for _, c := range h.queue {
		c.pipe.reset()
	}
	h.queue = nil
	h.changed.notify()
	return nil
}

// Addr implements net.Listener.
func (l listener) Addr() net.Addr { return address(Addr(l.host.name)) }
