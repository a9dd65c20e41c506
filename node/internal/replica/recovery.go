package replica

import (
	"cmp"
	"context"
	"sync/atomic"

	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/attempt"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

const (
	recoveryName   = "recovered" // in the store's metadata
	recoveryWhat   = "the time of the last recovery"
	recoveryFormat = 1
)

type recoveryRecord struct {
	Format int   `json:"format"`
	Time   int64 `json:"time"`
}

// recovery records when the replica last resumed service after a loss of data.
type recovery struct {
	meta kv.Metadata  // nil if the store has none
	last atomic.Int64 // Unix milliseconds
}

func (r *recovery) load(ctx context.Context, cfg *Config) error {
	r.meta = cfg.Meta
	if r.meta == nil {
		return nil
	}
	var saved recoveryRecord
	_, err := kv.LoadJSON(ctx, r.meta, recoveryName, recoveryWhat, &saved)
	r.last.Store(saved.Time)
	return cmp.Or(feature.CheckFormat(saved.Format, recoveryFormat), err)
}

// Recovered returns when the last recovery from data loss ended, in Unix milliseconds. It returns the current time
// during a recovery, and 0 if there has been none. The store may lack tombstones and GC thresholds from before
// that time.
func (r *Replica) Recovered() int64 {
	if s := r.keeper.State(); s != nil && s.Merging() {
		return r.clock.Now()
	}
	return r.recovery.last.Load()
}

// MarkRecovered records the end of a recovery.
func (r *Replica) MarkRecovered(ctx context.Context) error {
	now := r.clock.Now()
	r.recovery.last.Store(now)
	if r.Observer != nil {
		r.Observer.Recovered()
	}
	if r.recovery.meta == nil {
		return nil
	}
	return kv.SaveJSON(ctx, r.recovery.meta, recoveryName, recoveryWhat, recoveryRecord{recoveryFormat, now})
}

// RecoveryTarget returns a member's replica for writing recovered entries. They may be the last surviving copy, so
// they are exempt from its GC thresholds and promise floors. The returned replica can be read even while it is
// catching up after a rollback.
func (r *Replica) RecoveryTarget(peers *peer.Directory, s *topology.State, m *ring.Member) *Remote {
	target := NewRemote(peers, s, m)
	target.tag = []byte(attempt.Recovered)
	return target
}

// role says whether a caller counts this replica's answer toward a quorum.
type role uint8

const (
	voter role = iota
	bystander
)

// roleIn returns bystander for reads made through [Replica.RecoveryTarget], and voter for other calls.
func (r *Replica) roleIn(call *peer.Call) role {
	if call.Lane != peer.ReplicaReads || len(call.Ops) == 0 {
		return voter
	}
	if string(call.Ops[0].Tag) == attempt.Recovered {
		return bystander
	}
	return voter
}
