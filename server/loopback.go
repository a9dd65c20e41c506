package server

import (
	"fmt"
	"net"
	"net/netip"
)

// checkLoopback returns an error if the node is to join other machines with an address that only
// this machine can reach. If a seed is on this machine, loopbackPool decides later.
func (c *Config) checkLoopback(at bound, announced announcement, n *network) error {
	seed, ok := n.onlyRemoteSeed(at.gossip.Port())
	fault, remedy := c.loopbackFault(at, announced, n)
	if !ok || fault == "" {
		return nil
	}
	return fmt.Errorf("%s, but the seed %s is on another machine, which could not reach this node: %s", fault, seed, remedy)
}

// loopbackFault says which setting makes the node announce loopback, or returns "". A listener's own advertise setting
// turns the check off, for tunnels.
func (c *Config) loopbackFault(at bound, announced announcement, n *network) (fault, remedy string) {
	peerHost, _, _ := net.SplitHostPort(announced.peer)
	peerIP, _ := n.resolve(peerHost) // it has just resolved
	checkGossip := c.Listen.GossipAdvertise == ""
	checkPeer := c.Listen.PeerAdvertise == ""
	switch {
	case checkGossip && at.gossip.Addr().IsLoopback() && at.peer.Addr().IsLoopback():
		fault = fmt.Sprintf("%s %s and %s %s are on loopback", c.setting("Listen.Gossip"), c.Listen.Gossip, c.setting("Listen.Peer"), c.Listen.Peer)
		remedy = fmt.Sprintf("set them to this machine's IP address, or to 0.0.0.0:%d and 0.0.0.0:%d", at.gossip.Port(), at.peer.Port())
	case checkGossip && at.gossip.Addr().IsLoopback():
		fault, remedy = c.boundToLoopback("Listen.Gossip", c.Listen.Gossip, at.gossip)
	case checkPeer && peerIP.IsLoopback() && at.peer.Addr().IsLoopback():
		fault, remedy = c.boundToLoopback("Listen.Peer", c.Listen.Peer, at.peer)
	case checkGossip && announced.gossip.Addr().IsLoopback(), checkPeer && peerIP.IsLoopback():
		fault = fmt.Sprintf("%s %s is a loopback address", c.setting("Listen.Advertise"), c.Listen.Advertise)
		remedy = "set it to this machine's IP address, or omit it"
	}
	return fault, remedy
}

func (c *Config) boundToLoopback(field, given string, at netip.AddrPort) (fault, remedy string) {
	fault = fmt.Sprintf("%s %s is on loopback", c.setting(field), given)
	if host, _, _ := net.SplitHostPort(given); !meansLoopback(host) {
		fault = fmt.Sprintf("%s %s resolves to the loopback address %s", c.setting(field), given, at.Addr())
	}
	return fault, fmt.Sprintf("set it to this machine's IP address, or to 0.0.0.0:%d", at.Port())
}

// onlyRemoteSeed returns a seed on another machine, unless some seed may be another node on this one.
func (n *network) onlyRemoteSeed(ownPort uint16) (remote netip.AddrPort, ok bool) {
	if len(n.Prefixes) == 0 {
		return remote, false // it is unknown which addresses are local
	}
	for _, seed := range n.seeds {
		switch {
		case !n.Has(seed.Addr()):
			remote = seed
		case seed.Port() != ownPort:
			return remote, false
		}
	}
	return remote, remote.IsValid()
}
