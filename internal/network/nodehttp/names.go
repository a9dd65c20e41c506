package nodehttp

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/netip"
	"net/url"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
)

const (
	// avoidSilent is how long a name's other addresses are preferred to one that has not answered.
	avoidSilent = 10 * time.Minute
	// closeIdleEvery limits how often avoided addresses empty the connection pool again, because an overload causes many timeouts.
	closeIdleEvery = time.Second
)

var errAvoided = errors.New("the address has not answered recently")

// Failover is an HTTP client for DNS names that have the addresses of several nodes. A frozen node still accepts
// connections, so a plain dialer would always choose it again. Failover dials the addresses in the usual order, but
// skips those that have not answered for as long as another one accepts. It is safe for concurrent use.
type Failover struct {
	HTTP *http.Client

	proxy func(*http.Request) (*url.URL, error)

	// waitedSince maps an address to the start of the first request that has timed out there since its last answer.
	waitedSince sync.Map

	mu         sync.Mutex // guards the fields below
	names      map[string]*name
	closedIdle time.Time
}

// name is what is known about a host:port.
type name struct {
	addrs  []netip.Addr // from the latest lookup
	silent []silence    // oldest first
}

type silence struct {
	addr netip.Addr
	at   time.Time
}

// NewFailover returns a Failover whose HTTP client is otherwise like that of [Client].
func NewFailover(config *tls.Config, proxy func(*http.Request) (*url.URL, error)) *Failover {
	f := &Failover{proxy: proxy, names: map[string]*name{}}
	f.HTTP = newClient(config, proxy, f.dial)
	return f
}

// HostPort returns the host:port that a request to u dials, or "" if its host is an IP address.
func HostPort(u *url.URL) string {
	if _, err := netip.ParseAddr(u.Hostname()); err == nil {
		return ""
	}
	port := u.Port()
	if port == "" {
		port = "80"
		if u.Scheme == "https" {
			port = "443"
		}
	}
	return net.JoinHostPort(u.Hostname(), port)
}

// HasSeveralNodes looks up the host of a URL, and reports whether requests can fail over between its addresses.
func (f *Failover) HasSeveralNodes(ctx context.Context, rawURL string) bool {
	u, err := url.Parse(rawURL)
	if err != nil || HostPort(u) == "" || f.usesProxy(u) {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, timelimit.Of(time.Second))
	defer cancel()
	addrs, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", u.Hostname()) // The request reports a failure.
	return slices.ContainsFunc(addrs, func(addr netip.Addr) bool { return hasAlternative(addrs, addr) })
}

func (f *Failover) usesProxy(u *url.URL) bool {
	if f.proxy == nil {
		return false
	}
	proxy, _ := f.proxy(&http.Request{URL: u}) // The request reports a failure.
	return proxy != nil
}

// hasAlternative reports whether addrs has another address of the same family. One address of each family is one
// machine, as with localhost.
func hasAlternative(addrs []netip.Addr, addr netip.Addr) bool {
	addr = addr.Unmap()
	return slices.ContainsFunc(addrs, func(other netip.Addr) bool {
		other = other.Unmap()
		return other != addr && other.Is4() == addr.Is4()
	})
}

// ipOf returns the IP address of an ip:port, or the zero value.
func ipOf(remote string) netip.Addr {
	parsed, _ := netip.ParseAddrPort(remote)
	return parsed.Addr().Unmap()
}

// avoid makes later dials skip addr. It returns false if the name has no alternative.
func (f *Failover) avoid(hostPort string, addr netip.Addr) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	n := f.names[hostPort]
	if n == nil || !hasAlternative(n.addrs, addr) {
		return false
	}
	isAddr := func(s silence) bool { return s.addr == addr }
	if !slices.ContainsFunc(n.silent, isAddr) {
		f.closedIdle = time.Time{} // The next attempt must not reuse a connection to it.
	}
	n.silent = slices.DeleteFunc(n.silent, isAddr)
	n.silent = append(n.silent, silence{addr, time.Now()})
	return true
}

// closeIdle empties the pool, which may hold more connections to a silent address.
func (f *Failover) closeIdle() {
	f.mu.Lock()
	isDue := time.Since(f.closedIdle) >= closeIdleEvery
	if isDue {
		f.closedIdle = time.Now()
	}
	f.mu.Unlock()
	if isDue {
		f.HTTP.CloseIdleConnections()
	}
}

// avoided returns the addresses to skip, starting with the one whose silence is the oldest.
func (f *Failover) avoided(hostPort string) (addrs []netip.Addr) {
	f.mu.Lock()
	defer f.mu.Unlock()
	n := f.names[hostPort]
	if n == nil {
		return nil
	}
	n.silent = slices.DeleteFunc(n.silent, func(s silence) bool {
		return time.Since(s.at) > avoidSilent || !slices.Contains(n.addrs, s.addr)
	})
	for _, s := range n.silent {
		addrs = append(addrs, s.addr)
	}
	return addrs
}

func (f *Failover) recordLookup(hostPort string, found []net.IPAddr) {
	var addrs []netip.Addr
	for _, ip := range found {
		addr, _ := netip.AddrFromSlice(ip.IP)
		addrs = append(addrs, addr.Unmap().WithZone(ip.Zone))
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.names[hostPort] == nil {
		f.names[hostPort] = new(name)
	}
	f.names[hostPort].addrs = addrs
}

// dial connects to an address that is not avoided. If none accepts, it admits the avoided ones, one after the other.
func (f *Failover) dial(ctx context.Context, network, hostPort string) (net.Conn, error) {
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		DNSDone: func(info httptrace.DNSDoneInfo) {
			if info.Err == nil {
				f.recordLookup(hostPort, info.Addrs)
			}
		},
		ConnectDone: func(_, remote string, err error) {
			if os.IsTimeout(err) { // Two machines that are off would use up the time of every dial.
				f.avoid(hostPort, ipOf(remote))
			}
		},
	})
	skipped := f.avoided(hostPort)
	for {
		conn, err := dialWith(ctx, dialerWithout(skipped), network, hostPort)
		_, isLookup := errors.AsType[*net.DNSError](err)
		if err == nil || isLookup || len(skipped) == 0 || ctx.Err() != nil {
			return conn, err
		}
		skipped = skipped[1:]
	}
}

func dialerWithout(skipped []netip.Addr) net.Dialer {
	return net.Dialer{
		Control: func(_, remote string, _ syscall.RawConn) error {
			if slices.Contains(skipped, ipOf(remote)) {
				return errAvoided
			}
			return nil
		},
	}
}
