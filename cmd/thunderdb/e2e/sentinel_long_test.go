//go:build long

package e2e

import (
	"slices"
	"testing"
)

func TestSentinelFailoverAtLength(t *testing.T) {
	t.Parallel()
	runSentinelFaults(t, slices.Repeat([]string{"kill", "pause", "partition", "unplug", "shutdown"}, 3)...)
}
