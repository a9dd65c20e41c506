package simnet

import (
	"context"
	"net"
	"strconv"
	"syscall"
	"time"
)

// Dial connects to a port of the host with the given name, which it does not look up in DNS. It fails at
// once if the connection is refused, and waits for a silent host until ctx is done.
func (h *Host) Dial(ctx context.Context, addr string) (net.Conn, error) {
	name, service, err := net.SplitHostPort(addr)
	if err != nil {
		return nil, err
	}
	port, err := strconv.ParseUint(service, 10, 16)
	if err != nil {
		return nil, dialError(addr, err)
	}
	if err := h.handshake(ctx, name); err != nil {
		return nil, dialError(addr, err)
	}
	n := h.net
	n.mu.Lock()
	defer n.mu.Unlock()
	if h.crashed {
		return nil, ErrCrashed
	}
	var l *listener
	if to := n.hosts[name]; to != nil {
		l = to.listenerAt(uint16(port))
	}
	if l == nil || len(l.queue) >= backlog || n.link(h.name, name).refusesDials {
		return nil, dialError(addr, syscall.ECONNREFUSED)
	}
	p := newPipe(h, l)
	n.conns[p] = struct{}{}
	l.queue = append(l.queue, &p.server)
	l.changed.notify()
	return &p.client, nil
}

// dialError returns an error of the type that package net returns.
func dialError(addr string, cause error) error {
	return &net.OpError{Op: "dial", Net: addr, Err: cause}
}

// handshake waits until a packet has traveled to a host and back.
func (h *Host) handshake(ctx context.Context, to string) error {
	n := h.net
	completes := never
	for {
		var err error
		n.mu.Lock()
		completes, err = h.planHandshake(to, completes)
		changed := n.changed.next()
		n.mu.Unlock()
		if err != nil || expired(completes, time.Now()) {
			return err
		}
		if err := sleepUntil(ctx, completes, changed); err != nil {
			return err
		}
	}
}

// planHandshake returns when a handshake completes under the current faults, or never while they block it.
// planned is the result of the previous call.
func (h *Host) planHandshake(to string, planned time.Time) (time.Time, error) {
	n := h.net
	there := n.link(h.name, to)
	back := n.link(to, h.name)
	switch {
	case h.crashed:
		return never, ErrCrashed
	case there.cut == Break, back.cut == Break:
		return never, syscall.EHOSTUNREACH
	case n.paused[h.name], there.stallsDials, there.cut == Stall, back.cut == Stall:
		return never, nil
	case !planned.IsZero():
		return planned, nil
	}
	requestDelay, requestLost := n.drawDelivery(there)
	replyDelay, replyLost := n.drawDelivery(back)
	if requestLost || replyLost {
		return never, syscall.ETIMEDOUT
	}
	return time.Now().Add(requestDelay + replyDelay), nil
}
