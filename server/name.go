package server

import (
	"fmt"
	"hash/crc32"
	"net"
	"path/filepath"
)

// This file chooses a name for a joining node that was given none, if the host name is taken.

// mayChooseName reports whether the node may use another name than the host name. In a Redis or
// Memcached store, the name selects the data, so it is never chosen there. A custom store may do the same.
func (s *start) mayChooseName() bool {
	ownsStore := s.Store.kind() == storeMemory || s.Store.kind() == storeDisk
	return s.defaultName && !s.nameChosen && ownsStore && len(s.join.Seeds) > 0
}

// distinctName returns the host name with a suffix that is the same after a restart. A disk store keeps
// its name when the node's ports change, so its suffix comes from the directory instead of the port. In a shared
// directory, the port selects the store.
func (s *start) distinctName(gossip string) string {
	name := s.Name
	host, port, _ := net.SplitHostPort(gossip) // It has been validated.
	if ip := net.ParseIP(host); ip != nil && !ip.IsUnspecified() && host != "127.0.0.1" {
		name += "-" + host
	}
	if s.Store.kind() != storeDisk || s.Store.Shared {
		return name + "-" + port
	}
	dir, err := filepath.Abs(s.Store.dir())
	if err != nil {
		dir = s.Store.dir()
	}
	return fmt.Sprintf("%s-%08x", name, crc32.ChecksumIEEE([]byte(dir)))
}
