package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-sockaddr"

	"github.com/thunderdb/thunderdb/internal/network/localaddr"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/service/redis/discovery"
)

// This file chooses the addresses that a node announces. The host of each listener is the first of:
//
//  1. the host in the listener's own advertise setting, such as Listen.PeerAdvertise;
//  2. Listen.Advertise;
//  3. the address that the listener is bound to, unless that is a wildcard;
//  4. the address that gossip is bound to, unless that is a wildcard or loopback;
//  5. the local address that routes to the seeds and to the other nodes that are known;
//  6. the machine's first private address.
//
// Debian resolves a machine's own name to 127.0.1.1, which is useless to other nodes. So for a
// listener on a wildcard, such a name gives way to rules 4 to 6.

const (
	resolveTimeout = 5 * time.Second
	// seedTimeout is shorter, because a node can start without the addresses of its seeds.
	seedTimeout = 2 * time.Second
)

// announcement is the addresses at which others are told to reach a node.
type announcement struct {
	gossip     netip.AddrPort // port 0 means the port that the listener is bound to
	peer, http string         // host:port
	redis      string         // host:port, or "" if there is no listener or no address for it
	sentinel   string         // likewise
	cluster    discovery.ClusterAddrs
}

// bound is the addresses of a node's listeners. Those of disabled listeners are zero.
type bound struct{ gossip, peer, http, redis, sentinel, cluster, standby netip.AddrPort }

// network is what the choice of addresses depends on, apart from the configuration.
type network struct {
	localaddr.Machine
	lookup    func(ctx context.Context, host string) ([]netip.Addr, error)
	privateIP func() (string, error)
	// seeds are the addresses of Cluster.Join, and others those of the other known nodes.
	seeds, others []netip.AddrPort
}

// thisNetwork returns the network of this machine, without seeds and others. If the interfaces cannot
// be listed, as in some sandboxes, no address but loopback counts as local.
func thisNetwork() *network {
	machine, _ := localaddr.This()
	return &network{Machine: machine, privateIP: sockaddr.GetPrivateIP, lookup: func(ctx context.Context, host string) ([]netip.Addr, error) {
		return net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	}}
}

// resolve returns the address of a host, IPv4 before IPv6.
func (n *network) resolve(host string) (netip.Addr, error) {
	if ip, err := netip.ParseAddr(host); err == nil {
		return ip.Unmap(), nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), resolveTimeout)
	defer cancel()
	ips, err := n.lookup(ctx, host)
	if err != nil {
		return netip.Addr{}, err
	}
	for _, ip := range ips {
		if ip.Unmap().Is4() {
			return ip.Unmap(), nil
		}
	}
	return ips[0], nil
}

// resolveSeeds sets n.seeds to the addresses of the seeds that resolve in time.
func (n *network) resolveSeeds(seeds []string) {
	ctx, cancel := context.WithTimeout(context.Background(), seedTimeout)
	defer cancel()
	found := make([][]netip.AddrPort, len(seeds))
	var resolving sync.WaitGroup
	for at, seed := range seeds {
		resolving.Go(func() {
			found[at], _ = membership.ResolveSeed(ctx, seed, n.lookup) // the pool reports a seed that does not resolve
		})
	}
	resolving.Wait()
	n.seeds = slices.Concat(found...)
}

// routedHost returns the local address that routes to the seeds and the other nodes.
func (n *network) routedHost() (netip.Addr, bool) {
	var targets []netip.Addr
	for _, seed := range n.seeds {
		targets = append(targets, seed.Addr())
	}
	for _, other := range n.others {
		// Another machine may announce an address that this one has too, such as that of a Docker bridge.
		if !n.Has(other.Addr()) {
			targets = append(targets, other.Addr())
		}
	}
	return n.Toward(targets)
}

// defaultHost applies rules 4 to 6. It returns "" if there is no such address.
func (n *network) defaultHost(gossip netip.Addr) string {
	if !gossip.IsUnspecified() && !gossip.IsLoopback() {
		return gossip.String()
	}
	if ip, ok := n.routedHost(); ok {
		return ip.String()
	}
	private, _ := n.privateIP() // "" on an error
	return private
}

// announcer chooses the addresses of one node at one moment.
type announcer struct {
	*Config
	net         *network
	defaultHost func() string
}

// announce returns the addresses for listeners that are bound as given. An error names the setting at fault.
func (c *Config) announce(at bound, n *network) (out announcement, err error) {
	a := announcer{c, n, sync.OnceValue(func() string { return n.defaultHost(at.gossip.Addr()) })}
	host, port, err := a.forNodes("Gossip", c.Listen.GossipAdvertise, at.gossip)
	if err != nil {
		return out, err
	}
	ip, err := n.resolve(host)
	if err != nil {
		return out, err
	}
	out.gossip = netip.AddrPortFrom(ip, port)
	host, port, err = a.forNodes("Peer", c.Listen.PeerAdvertise, at.peer)
	if err != nil {
		return out, err
	}
	out.peer = joinHostPort(host, cmp.Or(port, at.peer.Port()))
	host, port, _ = splitAdvertised(c.Listen.HTTPAdvertise) // Listen.check has passed
	host = cmp.Or(host, c.Listen.Advertise, a.listenHost(at.http))
	if host == "" {
		return out, a.noAddress(at.http)
	}
	out.http = joinHostPort(host, cmp.Or(port, at.http.Port()))
	out.redis = a.forRedis(at.redis)
	out.sentinel = a.forRedis(at.sentinel)
	out.cluster, err = a.forRedisCluster(at)
	return out, err
}

// forNodes returns the host at which other nodes reach a listener, and its port if that is not the
// one which is bound. field names the listener in Listen, and own is its advertise setting.
func (a *announcer) forNodes(field, own string, at netip.AddrPort) (host string, port uint16, err error) {
	host, port, _ = splitAdvertised(own) // Listen.check has passed
	setting := "Listen." + field + "Advertise"
	if host == "" {
		host = a.Listen.Advertise
		setting = "Listen.Advertise"
	}
	if host == "" {
		host = a.listenHost(at)
		if host == "" {
			return "", 0, a.noAddress(at)
		}
		return host, port, nil
	}
	ip, err := a.net.resolve(host)
	if err != nil {
		return "", 0, fmt.Errorf("%s %s: the name does not resolve, so other nodes could not reach this one: %w", a.setting(setting), host, err)
	}
	if ip.IsLoopback() && !meansLoopback(host) && at.Addr().IsUnspecified() {
		host = cmp.Or(a.defaultHost(), host)
	}
	return host, port, nil
}

// forRedis returns the address that Sentinel gives to clients by default.
func (a *announcer) forRedis(at netip.AddrPort) string {
	if !at.IsValid() {
		return ""
	}
	// The listener may be on another interface than the one that is advertised to nodes.
	if !at.Addr().IsUnspecified() && net.ParseIP(a.Listen.Advertise) != nil {
		return at.String()
	}
	host := cmp.Or(a.Listen.Advertise, a.listenHost(at))
	if host == "" {
		return ""
	}
	return joinHostPort(host, at.Port())
}

// listenHost applies rules 3 to 6. It returns "" if there is no such address.
func (a *announcer) listenHost(at netip.AddrPort) string {
	if at.Addr().IsUnspecified() {
		return a.defaultHost()
	}
	return at.Addr().String()
}

func (a *announcer) noAddress(at netip.AddrPort) error {
	return fmt.Errorf("%s: no private IP address to advertise to other nodes: set %s", at, a.setting("Listen.Advertise"))
}

// meansLoopback reports whether host names loopback explicitly, rather than merely resolving to it.
func meansLoopback(host string) bool {
	return strings.EqualFold(host, "localhost") || net.ParseIP(host) != nil
}

func joinHostPort(host string, port uint16) string {
	return net.JoinHostPort(host, strconv.Itoa(int(port)))
}

// splitAdvertised splits HOST:PORT, :PORT or HOST. A part that is left out is "" or 0.
func splitAdvertised(text string) (host string, port uint16, err error) {
	if _, err := strconv.ParseUint(text, 10, 16); err == nil {
		return "", 0, fmt.Errorf("for a port without a host, write :%s", text)
	}
	host, err = advertisedHost(text)
	if !errors.Is(err, errHasPort) {
		return host, 0, err
	}
	host, service, err := net.SplitHostPort(text)
	if err != nil {
		return "", 0, errors.New("want HOST:PORT, :PORT or HOST")
	}
	number, err := strconv.ParseUint(service, 10, 16)
	if err != nil || number == 0 {
		return "", 0, fmt.Errorf("bad port %q: want 1 to 65535", service)
	}
	host, err = advertisedHost(host)
	return host, uint16(number), err
}
