package node

import (
	"context"
	"errors"
	"fmt"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
)

// This file names clock skew in the errors that it causes.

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
