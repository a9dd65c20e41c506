package e2e

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"
)

// BenchmarkFollow measures how fast import --follow works off a burst of writes on three disk nodes, which is
// the highest rate that it keeps up with. Run it with -benchtime 200000x.
func BenchmarkFollow(b *testing.B) {
	for _, c := range []struct {
		name string
		keys int
	}{{"hot", 1200}, {"new", 1 << 30}} {
		b.Run(c.name, func(b *testing.B) {
			nodes := newNodes(b, 3)
			for i, n := range nodes {
				n.args = append(n.args, onDisk(b.TempDir())...)
				if i > 0 {
					n.args = append(n.args, "--join", nodes[0].ip+":7946")
				}
				n.start()
			}
			awaitMembers(b, nodes, len(nodes))
			source := startSource(b)
			f := startFollower(nodes[0], source.addr)
			f.awaitApplied(source)

			began := time.Now()
			for b.Loop() {
				sendWrite(source, rand.N(c.keys))
			}
			f.awaitApplied(source)
			b.ReportMetric(float64(b.N)/time.Since(began).Seconds(), "writes/s")
			b.ReportMetric(0, "ns/op")

			began = time.Now()
			f.finish()
			b.ReportMetric(time.Since(began).Seconds(), "s/stop")
			nodes[0].succeed("import", "redis://"+source.addr, "--verify")
		})
	}
}

// sendWrite adds a command to the source's pipeline.
func sendWrite(source *realRedis, id int) {
	key := fmt.Sprint("key:", id)
	value := fmt.Sprint(rand.Int64(), strings.Repeat("x", 45))
	switch id % 3 {
	case 0:
		source.conn.Send("INCR", key)
	case 1:
		source.conn.Send("SET", key, value, "EX", 86400)
	default:
		source.conn.Send("HSET", key, rand.N(4), value)
	}
}
