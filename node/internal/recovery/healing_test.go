package recovery

import (
	"context"
	"errors"
	"testing"
)

// Status asks the operator to remove the hindrance, and a recovery gives up because of it.
func TestInterruptedRepairHasNoHindrance(t *testing.T) {
	t.Parallel()
	failure := errors.New("the disk is read-only")
	interruptions := []error{errRingChanged, errors.Join(context.Canceled, errRingChanged), errors.Join(context.Canceled)}
	for _, interruption := range interruptions {
		var h Healer
		h.noteOutcome(interruption)
		if h.hindrance != nil {
			t.Errorf("after %q, the hindrance is %q, want none", interruption, h.hindrance)
		}
		h.noteOutcome(failure)
		h.noteOutcome(interruption)
		if !errors.Is(h.hindrance, failure) {
			t.Errorf("after a failure and %q, the hindrance is %q, want the failure", interruption, h.hindrance)
		}
		h.noteOutcome(nil)
		if h.hindrance != nil {
			t.Errorf("after a success, the hindrance is %q, want none", h.hindrance)
		}
	}
}
