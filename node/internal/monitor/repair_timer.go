package monitor

import (
	"time"

	"github.com/thunderdb/thunderdb/node/internal/antientropy"
)

// repairPosition changes whenever repair advances, or something that it may wait for changes.
type repairPosition struct {
	topology topologyPosition
	repaired uint64
	// furthest is the largest share of a round that was compared. Repeating a round that fails does not raise it.
	furthest float64
}

// repairTimer measures how long repair has made no progress.
type repairTimer struct{ timer stallTimer[repairPosition] }

func (t *repairTimer) sample(active bool, at topologyPosition, stats *antientropy.Stats) time.Duration {
	position := repairPosition{topology: at, repaired: stats.Entries, furthest: stats.Progress.Share}
	if last := t.timer.position; !t.timer.since.IsZero() && last.topology == at {
		position.furthest = max(position.furthest, last.furthest)
	}
	return t.timer.sample(active, position)
}
