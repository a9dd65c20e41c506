package node

import (
	"time"

	"github.com/thunderdb/thunderdb/node/internal/distance"
	"github.com/thunderdb/thunderdb/node/peer"
)

// measuredPool is a pool whose [peer.Directory] publishes the distances of the peers in a table.
type measuredPool struct {
	peer.Pool
	table *distance.Table
}

// Distances returns the table.
func (p measuredPool) Distances() *distance.Table { return p.table }

// distanceUser is a transaction layer that adapts to the round trip between nodes.
type distanceUser interface {
	MeasureDistanceWith(usual func() time.Duration)
}
