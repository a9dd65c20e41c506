package retention

import (
	"context"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/topology"
)

// CheckedPurger is a maintenance.Coordinator that tells why it could not purge tombstones.
type CheckedPurger interface {
	// PurgeChecked is Purge that also returns the first error.
	PurgeChecked(ctx context.Context, s *topology.State, refs []kv.Ref) (int, error)
}
