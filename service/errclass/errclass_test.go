package errclass

import (
	"errors"
	"testing"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/node/peer"
)

// Each code that a server answers with is turned back by the client's table,
// and each of the client's errors is one that a server can answer with.
func TestProblemsBothWays(t *testing.T) {
	t.Parallel()
	answered := map[error]bool{}
	for _, m := range rules {
		code, _ := Of(m.err, false)
		p := client.Problem{Code: code.Name}
		if !errors.Is(&p, code.Err) || code.Status == 0 {
			t.Errorf("%v is answered with %+v, which the client takes for %v", m.err, code, p.Unwrap())
		}
		answered[code.Err] = true
	}
	code, _ := Of(errors.New("anything"), false)
	answered[code.Err] = true
	for _, code := range client.Codes() {
		if !answered[code.Err] {
			t.Errorf("no error is answered with %s", code.Name)
		}
	}
}

func TestDisabledFeatureIsNotRetryable(t *testing.T) {
	t.Parallel()
	if code, unknown := Of(peer.NotSent(feature.ErrDisabled), false); code.Retryable || unknown {
		t.Errorf("got %+v, unknown outcome %v", code, unknown)
	}
}
