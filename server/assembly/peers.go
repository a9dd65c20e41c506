package assembly

import (
	"slices"

	"github.com/thunderdb/thunderdb/membership"
)

// savedPeers holds what a node's gossip pool has saved last. It outlives the restarts that [Decide] orders, which a
// memory store does not. Without it, a node that gives up joining would forget the members that it must wait for.
// Only one pool uses it at a time.
type savedPeers struct {
	store membership.PeerStore // is that of the current process
	data  []byte
}

// Load implements membership.PeerStore.
func (s *savedPeers) Load() ([]byte, error) {
	if s.data != nil {
		return s.data, nil
	}
	return s.store.Load()
}

// Save implements membership.PeerStore.
func (s *savedPeers) Save(data []byte) error {
	s.data = slices.Clone(data)
	return s.store.Save(data)
}
