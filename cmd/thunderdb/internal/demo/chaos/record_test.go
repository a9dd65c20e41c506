package chaos

import (
	"strings"
	"testing"
)

// What a key may hold after its writes, and what a fault is called. Writes are put and del, with ? if
// nobody knows whether they were carried out.
func TestJudge(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		writes, found, want string
	}{
		{"", "", ""},
		{"put put", "2", ""},
		{"put put", "1", "write 2 was acknowledged, but the older write 1 was read"},
		{"put put", "", "acknowledged write 2 is missing"},
		{"put del", "", ""},
		{"put del", "1", "write 1 reappeared after an acknowledged delete"},
		{"put put?", "1", ""},
		{"put put?", "2", ""},
		{"put put?", "", "acknowledged write 1 is missing"},
		{"put put put?", "1", "write 2 was acknowledged, but the older write 1 was read"},
		{"put del?", "", ""},
		{"put del?", "1", ""},
		{"put?", "", ""},
		{"put? put", "1", "write 2 was acknowledged, but the older write 1 was read"},
		{"put", "2", `read "2", which was never written`},
		{"put", "one", `read "one", which was never written`},
	} {
		r := written(test.writes)
		if got := r.checkRead(test.found); got != test.want {
			t.Errorf("after %q, %q is read: %q, want %q", test.writes, test.found, got, test.want)
		}
	}
}

func written(writes string) (r record) {
	for _, write := range strings.Fields(writes) {
		verb, unclear := strings.CutSuffix(write, "?")
		r.tried = r.next(verb == "del")
		if !unclear {
			r.ack()
		}
	}
	return r
}

// What a read has found, a later one may not take back. A fault counts once, and the next write ends it.
func TestJudgeAgain(t *testing.T) {
	t.Parallel()
	r := written("put put?")
	for _, read := range []struct{ found, want string }{
		{"1", ""},
		{"2", ""},
		{"1", "write 2 was acknowledged, but the older write 1 was read"},
		{"1", ""},
	} {
		if got := r.checkRead(read.found); got != read.want {
			t.Errorf("%q is read: %q, want %q", read.found, got, read.want)
		}
	}
	r.tried = r.next(false)
	r.ack()
	if r.checkRead("") == "" {
		t.Error("a write after a fault is not looked at")
	}
}
