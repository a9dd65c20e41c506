package simnet

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"time"
)

// Resolver describes the faults of a host's DNS resolver. The zero value answers at once and correctly.
type Resolver struct {
	// Delay is how long an answer takes that is not cached.
	Delay time.Duration
	// TTL is how long an answer is cached, even if the name was not found. The cache outlives the host's processes.
	TTL time.Duration
	// Omit is the probability that an answer lacks an address, for each address.
	Omit float64
}

// dns holds the records, and the resolvers by host name.
type dns struct {
	records   map[string][]netip.Addr
	resolvers map[string]*resolver
}

type resolver struct {
	Resolver
	cache map[string]answer
}

type answer struct {
	addrs   []netip.Addr
	expires time.Time
}

// SetRecords replaces the addresses of a DNS name. Without addresses, the name is not found.
func (n *Network) SetRecords(name string, addrs ...netip.Addr) {
	n.trace.Event("dns: %s has the addresses %v", name, addrs)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.dns.records[name] = slices.Clone(addrs)
}

// SetResolver sets the faults of a host's resolver, and empties its cache.
func (n *Network) SetResolver(host string, faults Resolver) {
	n.trace.Event("fault: the resolver of %s has %+v", host, faults)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.dns.resolvers[host] = &resolver{Resolver: faults, cache: make(map[string]answer)}
}

// Lookup returns the addresses of a DNS name, or the address itself if name is one. Cuts do not affect it.
// Its errors have the type *net.DNSError.
func (h *Host) Lookup(ctx context.Context, name string) ([]netip.Addr, error) {
	if ip, err := netip.ParseAddr(name); err == nil {
		return []netip.Addr{ip}, nil
	}
	h.net.mu.Lock()
	addrs, delay := h.resolve(name, time.Now())
	h.net.mu.Unlock()
	if delay > 0 {
		if err := sleepUntil(ctx, time.Now().Add(delay), nil); err != nil {
			return nil, &net.DNSError{Name: name, Err: err.Error(), UnwrapErr: err, IsTimeout: true}
		}
	}
	if len(addrs) == 0 {
		return nil, &net.DNSError{Name: name, Err: "no such host", IsNotFound: true}
	}
	return slices.Clone(addrs), nil
}

// resolve returns the answer of the host's resolver, and how long it takes. The caller must not change it.
func (h *Host) resolve(name string, now time.Time) ([]netip.Addr, time.Duration) {
	n := h.net
	r := n.dns.resolvers[h.name]
	if r == nil {
		return n.dns.records[name], 0
	}
	if cached := r.cache[name]; now.Before(cached.expires) {
		return cached.addrs, 0
	}
	var addrs []netip.Addr
	for _, addr := range n.dns.records[name] {
		if !n.drawChance(r.Omit) {
			addrs = append(addrs, addr)
		}
	}
	r.cache[name] = answer{addrs: addrs, expires: now.Add(r.TTL)}
	return addrs, r.Delay
}
