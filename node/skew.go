package node

import (
	"context"
	"errors"
	"fmt"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/topology"
)

// This file keeps clock skew out of the write path, and names it in the errors that remain.

// checkClock returns peer.ErrNotSent if clock skew keeps this node from coordinating any of the writes,
// so that they go to another replica.
func (n *Node) checkClock(s *topology.State, ops []kv.Op) error {
	if n.clock.Skew() == nil {
		return nil
	}
	for i := range ops {
		to, _ := topology.ReplicasOf(s, s.Ring.Partition(ops[i].Key), 0, n.id) // a majority can always be asked for
		if err := n.clock.CheckCoordinator(&to, n.self.Up); err != nil {
			return peer.NotSent(fmt.Errorf("%s: %w: %w", n.cfg.Name, peer.ErrUnavailable, err))
		}
	}
	return nil
}

// blameClock adds a known clock skew to the errors that it can cause. These look like concurrent writes
// or unavailable replicas otherwise.
func (n *Node) blameClock(results []kv.Result) {
	skew := n.clock.Skew()
	if skew == nil {
		return
	}
	for i := range results {
		err := results[i].Err
		plausible := errors.Is(err, peer.ErrUnavailable) || errors.Is(err, kv.ErrConflict) || errors.Is(err, context.DeadlineExceeded)
		if plausible {
			results[i].Err = fmt.Errorf("%w: %w", skew, err)
		}
	}
}
