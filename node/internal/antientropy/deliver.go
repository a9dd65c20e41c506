package antientropy

import (
	"context"
	"fmt"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/admission"
)

// deliver writes entries to a replica, and returns whether each was stored, is no longer needed or is still
// pending. The states may be missing if there is an error.
func deliver(ctx context.Context, to Replica, entries []kv.Entry) ([]admission.Delivery, error) {
	if d, ok := to.(admission.Deliverer); ok {
		return d.Deliver(ctx, entries)
	}
	held, err := to.Apply(ctx, entries)
	if len(held) != len(entries) {
		if err == nil {
			err = fmt.Errorf("got %d versions for %d entries", len(held), len(entries))
		}
		return nil, err
	}
	states := make([]admission.Delivery, len(entries))
	for i := range entries {
		switch order := held[i].Compare(entries[i].Version); {
		case order == 0:
			states[i] = admission.Delivered
		case order > 0:
			states[i] = admission.Resolved
		}
	}
	return states, err
}
