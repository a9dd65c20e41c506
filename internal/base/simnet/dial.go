package simnet

import (
	"context"
	"net"
	"syscall"
	"time"
)

// Dial connects to a host:port. It fails at once if the connection is refused, and waits for a silent
// host until ctx is done.
func (h *Host) Dial(ctx context.Context, addr string) (net.Conn, error) {
	name, _, err := net.SplitHostPort(addr)
	if err != nil {
		return nil, err
	}
	if err := h.handshake(ctx, name); err != nil {
		return nil, dialError(addr, err)
	}
	n := h.net
	n.mu.Lock()
	defer n.mu.Unlock()
	to := n.hosts[name]
	switch {
	case h.crashed:
		return nil, ErrCrashed
	case to == nil, !to.listening, len(to.queue) >= backlog, n.link(h.name, name).refusesDials:
		return nil, dialError(addr, syscall.ECONNREFUSED)
	}
	p := newPipe(n, h, to)
	n.conns[p] = struct{}{}
	to.queue = append(to.queue, &p.server)
	to.changed.notify()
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
