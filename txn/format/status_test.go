package format

import (
	"errors"
	"testing"

	"github.com/thunderdb/thunderdb/kv"
)

// The texts are those that released nodes send.
func TestDecodeErrorRestoresJournalFaults(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		status Status
		text   string
		want   JournalFault
	}{
		{statusUnavailable, "write the transaction journal: no quorum: 1 of 3", ErrSegmentWrite},
		{statusUnavailable, "write back committed transactions: no quorum", ErrWriteBack},
		{statusUnavailable, "the transaction journal has no quorum", ErrNoQuorum},
		{statusUnavailable, `read "write the transaction journal: x"`, ""},
		{statusRefused, "write the transaction journal: a script can return any text", ""},
	} {
		err := DecodeError(test.status, []byte(test.text))
		if got, _ := errors.AsType[JournalFault](err); got != test.want {
			t.Errorf("%q: got the fault %q, want %q", test.text, got, test.want)
		}
		if status, text := EncodeError(err); status != test.status || string(text) != test.text {
			t.Errorf("%q is encoded again as %d, %q", test.text, status, text)
		}
	}
}

func TestDecodeErrorRestoresErrEvicting(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]bool{"store full: collections are being evicted": true, "store full": false} {
		err := DecodeError(statusFull, []byte(text))
		if !errors.Is(err, kv.ErrFull) || errors.Is(err, ErrEvicting) != want {
			t.Errorf("%q: got %#v", text, err)
		}
	}
}
