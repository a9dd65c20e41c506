package server

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/ring"
)

// A node that announces loopback can meet a cluster through a member on its own machine. It must not join if other
// members are elsewhere, because they could not reach the partitions that it takes.

// loopbackPool is the pool of such a node.
type loopbackPool struct {
	*membership.Pool
	instance      *instance
	fault, remedy string
}

// checkMembersAreLocal returns an error if a member is on another machine, unless this node is told to replace it.
func (p *loopbackPool) checkMembersAreLocal(ctx context.Context, members []ring.Member) error {
	i := p.instance
	var staying []string
	for _, m := range members {
		if m.Name != i.Name && !slices.Contains(i.Cluster.Replace, m.Name) {
			staying = append(staying, m.Name)
		}
	}
	p.awaitAddresses(ctx, staying)
	n := i.currentNetwork()
	remote := n.remoteMember(staying, p.View(), func(member membership.Node) bool { return p.answersHere(ctx, n, member) })
	if remote == "" || ctx.Err() != nil {
		return ctx.Err()
	}
	// The members now expect this name for a while, and would call the node back.
	return fmt.Errorf("%s, but %s is on another machine, which could not reach this node: to join that cluster, %s; "+
		"for a separate node, unset %s (also in the environment) and use another %s and an empty store",
		p.fault, remote, p.remedy, i.setting("Cluster.Join"), i.setting("Name"))
}

// awaitAddresses waits until gossip has told what it knows of the members, or ctx is done.
func (p *loopbackPool) awaitAddresses(ctx context.Context, members []string) {
	const poll = 10 * time.Millisecond
	unknown := func(name string) bool {
		_, found := p.View().Find(name)
		return !found
	}
	for !p.Joined() && slices.ContainsFunc(members, unknown) {
		if !sleep.For(ctx, poll) {
			return
		}
	}
}

// answersHere reports whether a member listens on this machine although it announces another address, as behind NAT.
func (p *loopbackPool) answersHere(ctx context.Context, n *network, member membership.Node) bool {
	_, port, _ := net.SplitHostPort(member.Peer)
	return slices.ContainsFunc(n.Prefixes, func(own netip.Prefix) bool {
		name, boot, err := p.instance.identify(ctx, net.JoinHostPort(own.Addr().String(), port))
		return err == nil && name == member.Name && boot == member.Boot
	})
}

// remoteMember describes a member on another machine, or returns "". Gossip does not tell a joining node the address of
// a member that is down, so the seeds stand in for it.
func (n *network) remoteMember(members []string, view *membership.View, answersHere func(membership.Node) bool) string {
	if len(n.Prefixes) == 0 {
		return "" // It is unknown which addresses are local.
	}
	isLocal := func(ip netip.Addr) bool {
		return n.Has(ip) || slices.ContainsFunc(view.Nodes(), func(other membership.Node) bool {
			return gossipIP(other) == ip && answersHere(other)
		})
	}
	down := ""
	for _, name := range members {
		member, found := view.Find(name)
		if !found {
			down = name
		} else if !isLocal(gossipIP(member)) {
			return fmt.Sprintf("the member %s at %s", name, member.Gossip)
		}
	}
	for _, seed := range n.seeds {
		if down != "" && !isLocal(seed.Addr()) {
			return fmt.Sprintf("the member %s is down, and the seed %s", down, seed)
		}
	}
	return ""
}

func gossipIP(n membership.Node) netip.Addr {
	addr, _ := netip.ParseAddrPort(n.Gossip) // Gossip carries no host names.
	return addr.Addr()
}
