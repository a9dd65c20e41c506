package demo

import (
	"strings"
	"testing"
)

func TestGreetingOffersOnlySupportedFaults(t *testing.T) {
	t.Parallel()
	if got := describeFaults([]string{"kill", "cut", "damage"}); strings.Contains(got, "pause") {
		t.Errorf("a system that cannot pause offers:\n%s", got)
	}
	supported := new(fleet).acts()
	for _, fault := range supported {
		if got := describeFaults(supported); !strings.Contains(got, "  "+fault+" n") {
			t.Errorf("%s is missing from:\n%s", fault, got)
		}
	}
}
