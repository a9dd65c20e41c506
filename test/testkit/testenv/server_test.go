package testenv

import (
	"strings"
	"testing"
)

func TestKilledServerKeepsItsPort(t *testing.T) {
	t.Parallel()
	for _, program := range []Program{Redis(), Memcached()} {
		s := program.Start(t)
		s.Kill()
		if s.ping() == nil {
			t.Errorf("%s answers after it was killed", program.name)
		}
		if _, err := reserve(s.Addr); err == nil {
			t.Errorf("the port of %s was reserved twice", program.name)
		}
		s.Restart(t)
	}
}

func TestFailedStartShowsTheOutput(t *testing.T) {
	t.Parallel()
	program := Redis("--no-such-setting", "1")
	program.Need(t)
	if _, err := program.StartShared(); err == nil || !strings.Contains(err.Error(), "Bad directive") {
		t.Errorf("got %v, want the server's complaint", err)
	}
}
