package e2e

import (
	"fmt"
	"testing"
)

// BenchmarkRedisClusterFailover reports how long each library's writes pause when a node is killed.
func BenchmarkRedisClusterFailover(b *testing.B) {
	for victim := range 3 {
		b.Run(fmt.Sprint("n", victim+1), func(b *testing.B) {
			for b.Loop() {
				for library, pause := range runRedisClusterFailover(b, victim) {
					b.ReportMetric(pause.Seconds(), "s-"+library)
				}
			}
		})
	}
}
