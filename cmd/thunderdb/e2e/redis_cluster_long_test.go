//go:build long

package e2e

import (
	"fmt"
	"testing"
	"time"
)

// It measures time, so it does not run in parallel.
func TestRedisClusterFailoverAtLength(t *testing.T) {
	for victim := range 3 {
		t.Run(fmt.Sprint("n", victim+1), func(t *testing.T) {
			for library, pause := range runRedisClusterFailover(t, victim) {
				if pause > 3*time.Second {
					t.Errorf("the writes of %s paused for %v", library, pause)
				}
			}
		})
	}
}
