package server

import (
	"cmp"
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/thunderdb/thunderdb/internal/base/oserr"
	"github.com/thunderdb/thunderdb/internal/network/socket"
)

// This file implements Listen.StandardPorts. The ports come in numbered sets, and a node that joins takes
// the first set that is free. So a node that restarts beside the same nodes gets the same ports. A node
// with the disk store starts its search at the set that it had before, even if it restarts without seeds.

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
	lastErr := errors.New("all sets of standard ports belong to other nodes")
	for _, number := range from.portSetsToTry(fields) {
		i, err := newInstance(from.withPortSet(number, fields))
		failed, ok := errors.AsType[*listenError](err)
		if !ok || !oserr.AddressInUse(err) || !slices.Contains(fields, failed.field) {
			return i, err
		}
		lastErr = err
	}
	return nil, lastErr
}

// portSetsToTry returns the numbers of the port sets that the node may take, in order of preference.
func (s *start) portSetsToTry(fields []string) []int {
	if s.choosesStore(fields) && s.claim == nil { // The ports select a new store.
		return slices.DeleteFunc(s.unreservedPortSets(0, s.join.MayBootstrap(), fields), s.shared.hasMember)
	}
	store := s.withPortSet(0, fields).Store
	former, used := store.formerPortSet()
	isFirstNode := len(s.Cluster.Join) == 0 && !former.withoutSeeds
	if len(fields) == 0 || isFirstNode {
		return []int{0}
	}
	usedFirstSet := used && former.number == 0
	mayBeOwnSeed := s.join.MayBootstrap() || usedFirstSet
	return s.unreservedPortSets(former.number, mayBeOwnSeed, fields)
}

// unreservedPortSets returns the numbers of the port sets without a reserved address, starting at first.
func (s *start) unreservedPortSets(first int, mayBeOwnSeed bool, fields []string) []int {
	reserved := s.reservedAddrs(mayBeOwnSeed)
	var numbers []int
	for offset := range maxPortSets {
		number := (first + offset) % maxPortSets
		set := portSet(number)
		if !slices.ContainsFunc(fields, func(field string) bool { return slices.Contains(reserved, set[field]) }) {
			numbers = append(numbers, number)
		}
	}
	return numbers
}

// withPortSet returns the settings with the given fields of Listen taken from a port set.
func (s *start) withPortSet(number int, fields []string) start {
	next := *s
	next.portSet = number
	for _, field := range fields {
		*next.Listen.required()[field] = portSet(number)[field].String()
	}
	if next.shared != nil {
		next.Store.URL = next.ownStoreURL()
		next.createsDir = isMissing(next.Store.dir())
	}
	_, gossipPort, _ := socket.SplitAddr(next.Listen.Gossip) // Listen.check has passed.
	if number > 0 && gossipPort != 0 && next.mayChooseName() {
		// The host name belongs to the node on the standard ports, even while that is stopped.
		next.Name = next.distinctName(next.Listen.Gossip)
		next.nameChosen = true
	}
	return next
}

// reservedAddrs returns the addresses that the node must not choose although they may be free: those of
// its other listeners, and that of its only seed, which may not have started yet.
func (s *start) reservedAddrs(mayBeOwnSeed bool) []netip.AddrPort {
	var given []string
	for _, a := range s.Listen.all() {
		given = append(given, a.addr)
	}
	reserved := parseAddrs(given)
	if len(s.Cluster.Join) == 1 && !mayBeOwnSeed {
		n := thisNetwork()
		n.resolveSeeds(s.Cluster.Join)
		reserved = append(reserved, n.seeds...)
	}
	return reserved
}

// portsFile, in a disk store's directory, has the number of the node's port set unless that is 0. It is
// not part of the store's metadata, because the listeners open before the store.
const portsFile = "PORTS"

// savedPortSet is the content of portsFile.
type savedPortSet struct {
	number int
	// withoutSeeds says that the set also applies to a start without seeds. It is written as a plus sign before the
	// number, which releases up to 0.11.0 accept but do not write. Without seeds those took set 0, whatever the
	// file said, and an upgrade must not move such a node.
	withoutSeeds bool
}

// formerPortSet returns the port set of the node that has used the store, and false if the store is
// known to be new.
func (s *Store) formerPortSet() (former savedPortSet, used bool) {
	if s.kind() != storeDisk {
		return savedPortSet{}, s.kind() != storeMemory
	}
	// Opening the store reports an unreadable directory, and the number is only a preference.
	files, _ := os.ReadDir(s.dir())
	content, _ := os.ReadFile(filepath.Join(s.dir(), portsFile))
	text := strings.TrimSpace(string(content))
	if number, err := strconv.Atoi(text); err == nil && number > 0 && number < maxPortSets {
		former = savedPortSet{number: number, withoutSeeds: strings.HasPrefix(text, "+")}
	}
	return former, len(files) > 0
}

// savePortSet records the first port set other than 0 that the node of an open disk store has taken.
func (i *instance) savePortSet() {
	if i.portSet == 0 || i.Store.kind() != storeDisk {
		return
	}
	former, _ := i.Store.formerPortSet()
	if former.withoutSeeds {
		return
	}
	text := "+" + strconv.Itoa(cmp.Or(former.number, i.portSet)) + "\n"
	if err := os.WriteFile(filepath.Join(i.Store.dir(), portsFile), []byte(text), 0o600); err != nil {
		i.Logger.Warn("cannot save this node's ports; they may change when it restarts", "error", err)
	}
}
