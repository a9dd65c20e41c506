package node

import (
	"time"

	"github.com/thunderdb/thunderdb/node/internal/distance"
	"github.com/thunderdb/thunderdb/node/peer"
)

// measuredPool adds a table to a pool, in which [peer.Directory] publishes the round-trip times to the peers.
type measuredPool struct {
	peer.Pool
	table *distance.Table
}

// Distances returns the table of round-trip times to the peers.
func (p measuredPool) Distances() *distance.Table { return p.table }

// distanceUser is a transaction layer that adapts to the round trip between nodes.
type distanceUser interface {
	MeasureDistanceWith(usual func() time.Duration)
}
