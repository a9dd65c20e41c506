package node

import (
	"github.com/thunderdb/thunderdb/node/internal/distance"
	"github.com/thunderdb/thunderdb/node/peer"
)

// measuredPool adds a table to a pool, in which [peer.Directory] publishes the round-trip times to the peers.
type measuredPool struct {
	peer.Pool
	table *distance.Table
}

var _ distance.Source = measuredPool{}

// Distances returns the table of round-trip times to the peers.
func (p measuredPool) Distances() *distance.Table { return p.table }
