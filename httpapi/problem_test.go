package httpapi

import (
	"errors"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/node/peer"
)

func TestOnlyADefiniteFailureSaysThatNothingWasSent(t *testing.T) {
	t.Parallel()
	for _, acked := range []bool{false, true} {
		text, _ := failure{err: peer.NotSent(errors.New("n2 is down")), write: true, acked: acked}.describe()
		if strings.Contains(text, "nothing was sent") == acked || strings.Contains(text, "may or may not") != acked {
			t.Errorf("acknowledged by a replica: %t; got %q", acked, text)
		}
	}
}
