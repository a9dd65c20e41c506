package server

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"runtime"
	"strings"

	"github.com/thunderdb/thunderdb/internal/base/oserr"
	"github.com/thunderdb/thunderdb/internal/network/socket"
	"github.com/thunderdb/thunderdb/internal/network/weborigin"
)

// check validates the addresses, and strips the brackets from an IPv6 address in Advertise.
func (l *Listen) check(name settingNames) error {
	for _, a := range l.all() {
		if _, _, err := socket.SplitAddr(a.addr); err != nil {
			return fmt.Errorf("%s %q: %w", name("Listen."+a.field), a.addr, err)
		}
	}
	host, err := advertisedHost(l.Advertise)
	if errors.Is(err, errHasPort) {
		err = fmt.Errorf("%w: the ports come from %s, %s and %s; to announce other ports, set %s and %s", err,
			name("Listen.HTTP"), name("Listen.Gossip"), name("Listen.Peer"), name("Listen.GossipAdvertise"), name("Listen.PeerAdvertise"))
	}
	if err != nil {
		return fmt.Errorf("%s %q: %w", name("Listen.Advertise"), l.Advertise, err)
	}
	l.Advertise = host
	for _, a := range l.advertised() {
		if _, _, err := splitAdvertised(a.addr); err != nil {
			return fmt.Errorf("%s %q: %w", name("Listen."+a.field), a.addr, err)
		}
	}
	for _, allowed := range l.AllowHost {
		if isBadHost(allowed) {
			return fmt.Errorf("%s %q: want a host name without a scheme or port, as in db.example.org", name("Listen.AllowHost"), allowed)
		}
	}
	if _, err := weborigin.ParseAll(l.AllowOrigin); err != nil {
		return fmt.Errorf("%s %w", name("Listen.AllowOrigin"), err)
	}
	return l.checkRedisCluster(name)
}

func isBadHost(text string) bool {
	host, err := advertisedHost(text)
	return err != nil || host == ""
}

// address is the name and value of one field of Listen.
type address struct{ field, addr string }

func (l *Listen) all() []address {
	all := []address{{"HTTP", l.HTTP}, {"Gossip", l.Gossip}, {"Peer", l.Peer}}
	if l.Redis != "" {
		all = append(all, address{"Redis", l.Redis})
	}
	if l.Sentinel != "" {
		all = append(all, address{"Sentinel", l.Sentinel})
	}
	if l.RedisCluster != "" {
		all = append(all, address{"RedisCluster", l.RedisCluster})
	}
	if l.RedisStandby != "" {
		all = append(all, address{"RedisStandby", l.RedisStandby})
	}
	return all
}

// advertised returns the advertise settings of single listeners.
func (l *Listen) advertised() []address {
	return []address{
		{"GossipAdvertise", l.GossipAdvertise}, {"PeerAdvertise", l.PeerAdvertise}, {"HTTPAdvertise", l.HTTPAdvertise},
		{"RedisClusterAdvertise", l.RedisClusterAdvertise}, {"RedisStandbyAdvertise", l.RedisStandbyAdvertise},
		{"ConsoleAdvertise", l.ConsoleAdvertise},
	}
}

// gossipBind returns the address that Listen.Gossip names.
func (c *Config) gossipBind(n *network) (netip.AddrPort, error) {
	host, port, _ := socket.SplitAddr(c.Listen.Gossip) // Listen.check has passed
	ip, err := n.resolve(cmp.Or(host, "0.0.0.0"))
	if err != nil {
		return netip.AddrPort{}, c.listenFault("Gossip", c.Listen.Gossip, err)
	}
	return netip.AddrPortFrom(ip, uint16(port)), nil
}

// addrOf returns the address of a listener, or the zero value for nil.
func addrOf(l net.Listener) netip.AddrPort {
	if l == nil {
		return netip.AddrPort{}
	}
	addr := l.Addr().(*net.TCPAddr).AddrPort()
	return netip.AddrPortFrom(addr.Addr().Unmap(), addr.Port())
}

// listenAt opens a TCP listener on addr. field is the Listen field to name in errors.
func (c *Config) listenAt(field, addr string) (net.Listener, error) {
	l, err := socket.Listen(addr)
	if err != nil {
		return nil, c.listenFault(field, addr, err)
	}
	return socket.DirectListener{TCPListener: l.(*net.TCPListener)}, nil
}

// listenFault wraps a listen error with the setting's name and, for common causes, advice.
func (c *Config) listenFault(field, addr string, err error) error {
	advice := ""
	switch {
	case oserr.AddressInUse(err):
		advice = ": choose another port, or find the process with " + oserr.ListPortsCommand(runtime.GOOS) +
			"; each node on a machine needs its own ports"
		if c.Listen.StandardPorts && len(c.Cluster.Join) == 0 {
			advice += "; to add this node to a running cluster, set " + c.setting("Cluster.Join")
		}
	case oserr.AddressUnavailable(err):
		advice = ": this machine has no such address: use one of its own, or 0.0.0.0 for all"
	case errors.Is(err, fs.ErrPermission):
		advice = ": ports below 1024 require privileges: choose a higher port"
	}
	return &listenError{field: field, err: fmt.Errorf("%s %s: %w%s", c.setting("Listen."+field), addr, err, advice)}
}

var errHasPort = errors.New("want a host without a port")

// advertisedHost validates an advertised host, and returns it as a name or an IP address without brackets. Empty
// text is allowed. It rejects values that other nodes could not connect to, such as wildcard addresses.
func advertisedHost(text string) (string, error) {
	if text == "" {
		return "", nil
	}
	host := text
	if inner, ok := strings.CutPrefix(text, "["); ok && strings.HasSuffix(inner, "]") {
		host = strings.TrimSuffix(inner, "]")
	}
	ip, err := netip.ParseAddr(host)
	switch {
	case err == nil && ip.IsUnspecified():
		return "", errors.New("a wildcard address cannot be advertised: use the address that other nodes connect to")
	case err == nil && ip.IsMulticast():
		return "", errors.New("a multicast address cannot be advertised")
	case err == nil:
		return host, nil
	case strings.Contains(host, "/"):
		return "", errors.New("want a host such as 10.0.0.5 or db1.example.org, not a URL")
	case strings.Contains(host, ":"):
		return "", errHasPort
	case strings.ContainsAny(host, " \t,[]"):
		return "", errors.New("want one host, as in 10.0.0.5 or db1.example.org")
	}
	return host, nil
}
