package storage

import (
	"errors"
	"testing"

	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn/format"
)

func TestPauseLastsUntilItIsClosedOrSilent(t *testing.T) {
	t.Parallel()
	timeout := format.SnapshotTimeout.Milliseconds()
	var stored *kv.Entry
	for i, step := range []struct {
		action  RegistryAction
		operand uint64
		now     int64
		pauses  int
	}{
		{AddJournal, 63, 0, 0}, {OpenPause, 7, 0, 1}, {OpenPause, 7, 1, 1}, {OpenPause, 9, 1, 2}, {AddJournal, 2, 2, 2},
		{RenewPause, 7, timeout - 1, 2}, {AddJournal, 2, timeout + 1, 1},
		{RenewPause, 9, timeout + 2, 1}, // it has expired, and must not return
		{ClosePause, 9, timeout + 3, 1}, {ClosePause, 7, timeout + 3, 0},
	} {
		var arg format.Encoder
		arg.Int(int(step.action))
		arg.Uint(step.operand)
		next, answer, err := updateRegistry(stored, [][]byte{arg}, step.now)
		r, decodeErr := format.DecodeRegistry(answer)
		if err != nil || decodeErr != nil || len(r.Pauses) != step.pauses || string(next.Value) != string(answer) || r.Started&(1<<63) == 0 {
			t.Fatalf("step %d: got %+v, %v, %v; want %d pauses", i, r, err, decodeErr, step.pauses)
		}
		stored = next
	}
}

func TestRegistryOfALaterFormatIsRefused(t *testing.T) {
	t.Parallel()
	if _, err := format.DecodeRegistry([]byte{2, 0}); !errors.Is(err, feature.ErrTooNew) {
		t.Errorf("got %v", err)
	}
	if next, _, err := updateRegistry(&kv.Entry{Value: []byte{1, 0x80}}, [][]byte{{byte(AddJournal), 1}}, 0); err == nil {
		t.Errorf("a damaged registry became %v", next.Value)
	}
}

func TestCommitMaySkipSeqsButNoCommit(t *testing.T) {
	t.Parallel()
	stored := &kv.Entry{Value: (&format.Head{Epoch: 5, Seq: 10}).Encode()}
	next := (&format.Head{Epoch: 5, Seq: 99}).Encode()
	for previous, want := range map[byte]error{10: nil, 11: errFenced} {
		if _, _, err := commitHead(stored, [][]byte{next, {previous}}, 0); !errors.Is(err, want) {
			t.Errorf("after seq %d: got %v, want %v", previous, err, want)
		}
	}
	if _, _, err := commitHead(stored, [][]byte{next}, 0); !errors.Is(err, errFenced) {
		t.Errorf("without the previous Seq: %v", err)
	}
}

// Damaged entries and arguments yield errors, never panics.
func FuzzFunctions(f *testing.F) {
	f.Add((&format.Head{Epoch: 1, Seq: 2}).Encode())
	f.Add((&format.Registry{Started: 2}).Encode())
	f.Fuzz(func(_ *testing.T, data []byte) {
		for _, function := range Functions() {
			_, _, _ = function(&kv.Entry{Value: data}, [][]byte{data}, 0)
		}
	})
}
