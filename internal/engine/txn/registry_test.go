package txn

import (
	"errors"
	"testing"

	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/kv"
)

func TestPauseLastsUntilItIsClosedOrSilent(t *testing.T) {
	t.Parallel()
	timeout := snapshotTimeout.Milliseconds()
	var stored *kv.Entry
	for i, step := range []struct {
		action  int
		operand uint64
		now     int64
		pauses  int
	}{
		{addJournal, 63, 0, 0}, {openPause, 7, 0, 1}, {openPause, 7, 1, 1}, {openPause, 9, 1, 2}, {addJournal, 2, 2, 2},
		{renewPause, 7, timeout - 1, 2}, {addJournal, 2, timeout + 1, 1},
		{renewPause, 9, timeout + 2, 1}, // it has expired, and must not return
		{closePause, 9, timeout + 3, 1}, {closePause, 7, timeout + 3, 0},
	} {
		var arg Encoder
		arg.Int(step.action)
		arg.Uint(step.operand)
		next, answer, err := updateRegistry(stored, [][]byte{arg}, step.now)
		r, decodeErr := decodeRegistry(answer)
		if err != nil || decodeErr != nil || len(r.pauses) != step.pauses || string(next.Value) != string(answer) || r.started&(1<<63) == 0 {
			t.Fatalf("step %d: got %+v, %v, %v; want %d pauses", i, r, err, decodeErr, step.pauses)
		}
		stored = next
	}
}

func TestRegistryOfALaterFormatIsRefused(t *testing.T) {
	t.Parallel()
	if _, err := decodeRegistry([]byte{registryFormat + 1, 0}); !errors.Is(err, feature.ErrTooNew) {
		t.Errorf("got %v", err)
	}
	if next, _, err := updateRegistry(&kv.Entry{Value: []byte{registryFormat, 0x80}}, [][]byte{{addJournal, 1}}, 0); err == nil {
		t.Errorf("a damaged registry became %v", next.Value)
	}
}
