package netdiag

import (
	"strings"
	"testing"
)

func TestRefusedLocalSeedPointsToCompose(t *testing.T) {
	t.Parallel()
	for addr, want := range map[string]bool{"127.0.0.1:7946": true, "[::1]:7946": true, "127.0.0.1:7956": false, "10.0.0.1:7946": false} {
		remedy := Seed{Given: addr, Addr: addr, Outcome: Refused}.Remedy()
		if strings.Contains(remedy, "thunder4") != want {
			t.Errorf("%s: %s", addr, remedy)
		}
	}
}
