package server

import (
	"errors"
	"net/netip"
	"slices"

	"github.com/thunderdb/thunderdb/internal/base/oserr"
)

// This file implements Listen.StandardPorts. The ports come in numbered sets, and a node that joins takes
// the first set that is free. So a node that restarts beside the same nodes gets the same ports.

// maxPortSets keeps the gossip and peer ports within a small range.
const maxPortSets = 64

// portSet returns the addresses of a set by their fields in Listen. Set 0 has the standard ports.
func portSet(number int) map[string]netip.AddrPort {
	at := func(port int) netip.AddrPort {
		return netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), uint16(port))
	}
	return map[string]netip.AddrPort{"HTTP": at(8080 + number), "Gossip": at(7946 + 10*number), "Peer": at(7947 + 10*number)}
}

// required returns the addresses that every node has, by their fields.
func (l *Listen) required() map[string]*string {
	return map[string]*string{"HTTP": &l.HTTP, "Gossip": &l.Gossip, "Peer": &l.Peer}
}

// standardFields returns the fields that take their address from a port set.
func (l *Listen) standardFields() (fields []string) {
	if !l.StandardPorts {
		return nil
	}
	for field, addr := range l.required() {
		if *addr == "" {
			fields = append(fields, field)
		}
	}
	return fields
}

// listenError is a failure to listen at the address in a field of Listen.
type listenError struct {
	field string
	err   error
}

func (e *listenError) Error() string { return e.err.Error() }
func (e *listenError) Unwrap() error { return e.err }

// firstInstance opens the node's listeners, with the given fields of Listen taken from a port set.
func firstInstance(from start, fields []string) (*instance, error) {
	if len(fields) == 0 || len(from.Cluster.Join) == 0 {
		return newInstance(from.withPortSet(0, fields))
	}
	reserved := from.reservedAddrs()
	var lastErr error
	for number := range maxPortSets {
		set := portSet(number)
		if slices.ContainsFunc(fields, func(field string) bool { return slices.Contains(reserved, set[field]) }) {
			continue
		}
		i, err := newInstance(from.withPortSet(number, fields))
		failed, ok := errors.AsType[*listenError](err)
		if !ok || !oserr.AddressInUse(err) || !slices.Contains(fields, failed.field) {
			return i, err
		}
		lastErr = err
	}
	return nil, lastErr
}

// withPortSet returns the settings with the given fields of Listen taken from a port set.
func (s *start) withPortSet(number int, fields []string) start {
	next := *s
	for _, field := range fields {
		*next.Listen.required()[field] = portSet(number)[field].String()
	}
	_, gossipPort, _ := splitPort(next.Listen.Gossip) // Listen.check has passed.
	if number > 0 && gossipPort != 0 && next.mayChooseName() {
		// The host name belongs to the node on the standard ports, even while that is stopped.
		next.Name = next.distinctName(next.Listen.Gossip)
		next.nameChosen = true
	}
	return next
}

// reservedAddrs returns the addresses that the node must not choose although they may be free: those of
// its other listeners, and that of its only seed, which may not have started yet.
func (s *start) reservedAddrs() []netip.AddrPort {
	var given []string
	for _, a := range s.Listen.all() {
		given = append(given, a.addr)
	}
	reserved := parseAddrs(given)
	if len(s.Cluster.Join) == 1 && !s.founds() {
		n := thisNetwork()
		n.resolveSeeds(s.Cluster.Join)
		reserved = append(reserved, n.seeds...)
	}
	return reserved
}
