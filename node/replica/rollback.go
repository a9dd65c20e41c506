package replica

import (
	"context"
	"encoding/json"
	"maps"
	"sync"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/ring"
)

// This file detects a store that was rolled back to an old copy, with the help of members that run 0.6.0 or
// earlier. Later releases use node/internal/witness.
//
// Each replica logs the purges for which every replica in that ring version had durably saved a higher GC
// threshold. So a replica at the same ring version without such a threshold was rolled back. Comparing the
// thresholds directly would prove nothing, because they also differ after a rebalance or a failed GC pass.

// PurgesQuestion is the name of the control call that returns a replica's Purges.
const PurgesQuestion = "purges"

// Purges describes what a process has purged under one ring version.
type Purges struct {
	Ring   uint64         `json:"ring"`
	Newest map[int]uint64 `json:"newest"` // the highest Version.Time, by partition
}

type purgeLog struct {
	mu     sync.Mutex
	latest Purges
}

func (l *purgeLog) note(version uint64, partitions int, refs []kv.Ref) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.latest.Newest == nil || version != l.latest.Ring {
		l.latest = Purges{version, map[int]uint64{}}
	}
	for _, ref := range refs {
		p := kv.Partition(ref.Key, partitions)
		l.latest.Newest[p] = max(l.latest.Newest[p], ref.Version.Time)
	}
}

func (l *purgeLog) answer(context.Context, json.RawMessage) (any, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return Purges{l.latest.Ring, maps.Clone(l.latest.Newest)}, nil
}

// RolledBack reports whether another member's purges prove that this store was rolled back. saved
// is the newest ring that the store had at startup, and self this node's index in it.
func (r *Replica) RolledBack(saved *ring.Ring, self int, other Purges) bool {
	if r.thresholds == nil || other.Ring != saved.Version() {
		return false
	}
	recovered := kv.Reading(r.Recovered()) // a recovery resets all thresholds
	missed := false
	for p := range saved.Partitions() {
		intact := saved.Holds(p, self) && !r.IsDamaged(p) // A repair resets the threshold of a damaged one.
		missed = missed || intact && other.Newest[p] > max(r.thresholds.of(p), recovered)
	}
	// Once saved is retired, cleanup resets the thresholds of partitions that have moved.
	return missed && r.keeper.State().Oldest() <= saved.Version()
}
