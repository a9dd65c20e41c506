//go:build long

package e2e

import (
	"fmt"
	"testing"
)

func TestDrillAtLength(t *testing.T) {
	t.Parallel()
	for _, p := range procedures() {
		for _, size := range []int{3, 5} {
			t.Run(fmt.Sprintf("%s/%d nodes", p.name, size), func(t *testing.T) { runDrill(t, p, size) })
		}
	}
}
