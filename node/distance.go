package node

import (
	"runtime"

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

// parallelismOf returns the parallelism that suits the process's CPUs, unless the pool is that of a simulation.
func parallelismOf(pool peer.Pool) distance.Parallelism {
	if simulated, ok := pool.(distance.ParallelismSource); ok {
		return simulated.Parallelism()
	}
	return distance.ParallelismOf(runtime.GOMAXPROCS(0))
}
