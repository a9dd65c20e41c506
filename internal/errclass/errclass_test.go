package errclass

import (
	"errors"
	"testing"

	"github.com/thunderdb/thunderdb/client"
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
