package admission

import (
	"context"

	"github.com/thunderdb/thunderdb/kv"
)

// Delivery is the state of a copied entry after the copier has acted on its [Outcome].
type Delivery uint8

const (
	// Pending means that the target still needs the entry, so the copy of its partition is incomplete.
	Pending Delivery = iota
	// Delivered means that the target has taken the entry as it was offered.
	Delivered
	// Resolved means that the target does not need the entry, or has received it in another way.
	Resolved
)

// Deliverer is a target of anti-entropy that acts on outcomes. An exchange calls its Deliver instead of its Apply.
type Deliverer interface {
	// Deliver offers entries, and returns the state of each. After an error, any of them may have been stored, and the
	// states may be missing.
	Deliver(ctx context.Context, entries []kv.Entry) ([]Delivery, error)
}
