package nodetest

import (
	"slices"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/service/watch"
)

// idleHub adds a watch layer that nobody uses.
type idleHub struct{ life *life }

func (h idleHub) start() {
	hub := watch.New()
	hub.Attach(h.life.node.AttachWatches(hub))
}

func (idleHub) stop() {}

// BenchmarkWriteWithoutWatchers reports the time of a write on a node with the watch layer, divided by
// that on a node without it. It is the cheapest write there is: one replica in memory, and no network.
// The nodes take short turns, and the median ratio discounts other load on the machine.
func BenchmarkWriteWithoutWatchers(b *testing.B) {
	const writes = 200
	opts := Options{Nodes: []string{"n1"}, Replicas: 1}
	without := New(b, opts).Node("n1")
	opts.extend = func(l *life, _ *node.Config) layer { return idleHub{l} }
	nodes := [2]*node.Node{without, New(b, opts).Node("n1")}
	op := kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: []byte("key"), Value: make([]byte, 36)}}
	var ratios []float64
	for b.Loop() {
		var took [2]time.Duration
		for turn := range 2 {
			at, began := (turn+len(ratios))%2, time.Now()
			for range writes {
				if err := nodes[at].Do(b.Context(), &op, nil).Err; err != nil {
					b.Fatal(err)
				}
			}
			took[at] = time.Since(began)
		}
		ratios = append(ratios, float64(took[1])/float64(took[0]))
	}
	slices.Sort(ratios)
	b.ReportMetric(ratios[len(ratios)/2], "with/without")
	b.ReportMetric(float64(b.Elapsed())/float64(2*writes*len(ratios)), "ns/op")
}
