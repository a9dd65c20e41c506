package coordinator

import (
	"errors"
	"fmt"
	"testing"

	"github.com/thunderdb/thunderdb/kv"
)

func TestAQuorumErrorStatesEachCauseOnce(t *testing.T) {
	t.Parallel()
	faults := []error{fmt.Errorf("%w: 1 byte free", kv.ErrFull), errors.New("n2 is down"), fmt.Errorf("%w: 2 bytes free", kv.ErrFull)}
	if got, want := summarize(faults), "store full: 1 byte free (on 2 replicas); n2 is down"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
