package monitor

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"strings"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/vocab/netdiag"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node/peer"
)

// This file is both ends of one check.

const question peer.Question[request, reply] = "link"

const (
	// largeMessage fills a packet on an ordinary link, and jumboMessage on one with jumbo frames.
	largeMessage = 1600
	jumboMessage = 10 << 10

	dialTimeout  = 2 * time.Second
	smallTimeout = dialTimeout + time.Second
	largeTimeout = 2 * time.Second
	// promptTimeout is the time for a small message that shows a lost one not to be due to overload.
	promptTimeout = largeTimeout / 2
)

type request struct {
	From     string `json:"from"`
	Boot     uint64 `json:"boot,string"`
	Loopback bool   `json:"loopback,omitempty"` // the sender's peer listener is bound to loopback
	Addr     string `json:"addr,omitempty"`     // the address that was dialed
	Padding  string `json:"padding,omitempty"`
	Reply    int    `json:"reply,omitempty"` // asks for so many bytes of padding
}

type reply struct {
	Faults  []netdiag.Fault `json:"faults,omitempty"` // of the way from the replying node to the sender
	Padding string          `json:"padding,omitempty"`
}

// finding is what one check has shown.
type finding struct {
	// outcome is netdiag.Untried if the check has failed for a reason other than the network.
	outcome                   netdiag.Outcome
	lostOutbound, lostInbound bool // a large message
}

func (f finding) failed() bool { return f.outcome.Failed() || f.lostOutbound || f.lostInbound }

// result is a finding, and the faults that the other node has reported.
type result struct {
	finding
	told []netdiag.Fault
}

// Register makes a server, which listens at addr, answer the checks of other nodes.
func (c *LinkChecker) Register(answers peer.Answers, addr net.Addr) {
	bound, _ := netip.ParseAddrPort(addr.String()) // a simulated address is not loopback
	c.mu.Lock()
	c.loopback = bound.Addr().IsLoopback()
	c.mu.Unlock()
	question.Register(answers, c.answer)
}

func (c *LinkChecker) answer(_ context.Context, in request) (reply, error) {
	out := reply{Padding: strings.Repeat("x", min(max(in.Reply, 0), jumboMessage))}
	view := c.cfg.Pool.View()
	c.mu.Lock()
	defer c.mu.Unlock()
	// After a restart, a check may arrive at an address that this node no longer announces.
	if self, _ := view.Find(c.name); in.Addr == self.Peer {
		c.reached = true
	}
	sender, known := view.Find(in.From)
	if !known || sender.Boot != in.Boot {
		return out, nil
	}
	now := time.Now()
	l := c.linkTo(&sender, len(view.Nodes()) <= smallPool)
	l.hear(in.Loopback, now)
	if f, ok := l.addressFault(view.Network(), now); ok {
		f.From = c.name
		f.To = in.From
		out.Faults = append(out.Faults, f)
	}
	return out, nil
}

// session is the connections of one check.
type session struct {
	client  *peer.Client
	base    request
	dialErr atomic.Pointer[error] // of the latest connection that did not open
}

// plan is a check that is due.
type plan struct {
	node membership.Node
	size int // of its large messages
}

// check checks the way to a node.
func (c *LinkChecker) check(ctx context.Context, p plan) result {
	target := &p.node
	s := c.newSession(target)
	defer s.client.Close()
	first, err := s.ask(ctx, smallTimeout, s.base)
	if err != nil {
		return result{finding: finding{outcome: c.explain(ctx, s, target, err)}}
	}
	r := result{finding: finding{outcome: netdiag.Answered}, told: first.Faults}
	outbound := s.base
	outbound.Padding = strings.Repeat("x", p.size)
	r.lostOutbound = s.loses(ctx, outbound)
	inbound := s.base
	inbound.Reply = p.size
	r.lostInbound = s.loses(ctx, inbound)
	return r
}

func (c *LinkChecker) newSession(target *membership.Node) *session {
	c.mu.Lock()
	s := &session{base: request{From: c.name, Boot: c.cfg.Client.Self.Boot, Loopback: c.loopback, Addr: target.Peer}}
	c.mu.Unlock()
	cfg := c.cfg.Client
	cfg.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, dialTimeout)
		defer cancel()
		conn, err := c.cfg.Client.Dial(ctx, addr)
		if err != nil {
			s.dialErr.Store(&err)
		}
		return conn, err
	}
	s.client = peer.NewClient(cfg, target.Name, target.Peer, 0)
	return s
}

func (s *session) ask(ctx context.Context, timeout time.Duration, in request) (reply, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return question.Ask(ctx, s.client, in)
}

// loses reports whether a large exchange times out while a small one right after it is prompt.
func (s *session) loses(ctx context.Context, large request) bool {
	if _, err := s.ask(ctx, largeTimeout, large); !errors.Is(err, context.DeadlineExceeded) {
		return false
	}
	_, err := s.ask(ctx, promptTimeout, s.base)
	return err == nil
}

// explain returns the outcome of a check whose first message has failed with err.
func (c *LinkChecker) explain(ctx context.Context, s *session, target *membership.Node, err error) netdiag.Outcome {
	if dialErr := s.dialErr.Load(); dialErr != nil {
		outcome := netdiag.OfDial(*dialErr)
		if outcome == netdiag.Untried && errors.Is(*dialErr, context.DeadlineExceeded) {
			return netdiag.Silent // in the TLS handshake, whose messages are large
		}
		return outcome
	}
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return netdiag.Silent
	case !errors.Is(err, peer.ErrUnavailable) && !errors.Is(err, peer.ErrForeign):
		return netdiag.Answered // with an error
	}
	ctx, cancel := context.WithTimeout(ctx, smallTimeout)
	defer cancel()
	name, _, _, identifyErr := peer.Identify(ctx, c.cfg.Client, target.Peer)
	if identifyErr == nil && name != target.Name {
		return netdiag.OtherNode
	}
	return netdiag.Untried
}
