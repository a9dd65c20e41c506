package server

import (
	"context"
	"fmt"
	"hash/crc32"
	"net"
	"path/filepath"

	"github.com/thunderdb/thunderdb/node"
)

// This file chooses a name for a joining node that was given none, if the host name is taken.

// mayChooseName reports whether the node may use another name than the host name. In a Redis or
// Memcached store, the name selects the data, so it is never chosen there.
func (s *start) mayChooseName() bool {
	ownsStore := s.Store.kind() == storeMemory || s.Store.kind() == storeDisk
	return s.defaultName && !s.nameChosen && ownsStore && len(s.Cluster.Join) > 0
}

// distinctName returns the host name with a suffix that is the same after a restart. A disk store keeps
// its name when the node's ports change, so its suffix comes from the directory instead of the port.
func (s *start) distinctName(gossip string) string {
	name := s.Name
	host, port, _ := net.SplitHostPort(gossip) // It has been validated.
	if ip := net.ParseIP(host); ip != nil && !ip.IsUnspecified() && host != "127.0.0.1" {
		name += "-" + host
	}
	if s.Store.kind() != storeDisk {
		return name + "-" + port
	}
	dir, err := filepath.Abs(s.Store.dir())
	if err != nil {
		dir = s.Store.dir()
	}
	return fmt.Sprintf("%s-%08x", name, crc32.ChecksumIEEE([]byte(dir)))
}

// mayRename reports whether the node can take another name after finding its own in use. Its store
// must be unused.
func (i *instance) mayRename() bool {
	return i.mayChooseName() && i.newStore && i.node.Ring() == nil && i.node.Stats().Keys == 0
}

// rename returns the settings for joining again under a distinct name.
func (i *instance) rename(ctx context.Context) (*start, error) {
	next := i.again()
	next.Name = i.distinctName(i.pool.Addr())
	next.nameChosen = true
	i.Logger.Info("another node uses the host name; joining under another name", "name", next.Name)
	if err := node.Reset(ctx, i.store, next.Name, 0); err != nil {
		return nil, i.Store.fault(err, i.setting)
	}
	return &next, nil
}
