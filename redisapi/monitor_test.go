package redisapi

import (
	"strings"
	"testing"
)

func TestRefusalOfMonitorNamesTheAlternatives(t *testing.T) {
	t.Parallel()
	reply := dialRaw(t, "tcp", start(t, newFake(t), Config{})).do(t, "monitor")
	for _, want := range []string{"ERR unknown command", "thunderdb top", "thunderdb watch"} {
		if !strings.Contains(reply, want) {
			t.Errorf("%q lacks %q", reply, want)
		}
	}
}
