package replica

import (
	"context"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/admission"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

// NewHeir returns a member's replica that reports the entries which it refuses below its GC threshold or its promise
// floor as superseded.
//
// Deprecated: Use [NewRemote], whose Offer method returns each refusal.
func NewHeir(peers *peer.Directory, s *topology.State, m *ring.Member) *Remote {
	r := NewRemote(peers, s, m)
	r.Thresholds = map[int]uint64{}
	r.side.do = func(ctx context.Context, lane peer.Lane, ops []kv.Op) []kv.Result {
		results := r.do(ctx, lane, ops)
		if lane != peer.ReplicaWrites {
			return results
		}
		for i := range results {
			threshold := r.Threshold(s.Ring.Partition(ops[i].Key))
			switch outcome := admission.Decode(ops[i].Version, &results[i]); {
			case outcome == admission.BelowFloor:
				results[i].Err = nil
			case outcome.IsRefusal() && ops[i].Version.Time < threshold:
				results[i] = kv.Result{Entry: kv.Entry{Version: kv.Version{Time: threshold}}}
			}
		}
		return results
	}
	return r
}
