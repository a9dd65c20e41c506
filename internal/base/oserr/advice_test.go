package oserr

import "testing"

func TestAdviceNamesTheToolsOfEachSystem(t *testing.T) {
	t.Parallel()
	const chown = "give user 7 write access to data, for example with chown"
	for goos, want := range map[string]struct{ ports, access string }{
		"linux":   {"ss -lntup", chown},
		"darwin":  {"lsof -nP -i", chown},
		"windows": {"netstat -ano", "give this account write access to data, for example with icacls"},
	} {
		if got := ListPortsCommand(goos); got != want.ports {
			t.Errorf("%s: got %q, want %q", goos, got, want.ports)
		}
		if got := WriteAccessAdvice(goos, 7, "data"); got != want.access {
			t.Errorf("%s: got %q, want %q", goos, got, want.access)
		}
	}
}
