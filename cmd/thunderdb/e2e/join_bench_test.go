package e2e

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/client"
)

// BenchmarkJoin compares the write latency of three nodes with a million records, at a percentage of
// their throughput, with that while a fourth node joins and the others delete what has moved.
// The latency after the join shows how much of the difference comes from a fourth process on the
// same CPUs and disk.
func BenchmarkJoin(b *testing.B) {
	path := records(b, million)
	for _, store := range []string{"memory", "disk"} {
		for _, percent := range []float64{50, 80} {
			b.Run(fmt.Sprint(store, "/", percent), func(b *testing.B) {
				for b.Loop() {
					measureJoin(b, store, path, percent/100)
				}
			})
		}
	}
}

func measureJoin(b *testing.B, store, path string, utilization float64) {
	nodes := newNodes(b, 4)
	for i, n := range nodes {
		if store == "disk" {
			n.args = append(n.args, onDisk(b.TempDir())...)
		}
		if i > 0 {
			n.args = append(n.args, "--join", nodes[0].ip+":7946")
		}
		if i < 3 {
			n.start()
		}
		defer n.kill()
	}
	awaitMembers(b, nodes[:3], 3)
	nodes[0].load(path)
	c, err := client.New(nodes[0].base, nodes[1].base, nodes[2].base)
	if err != nil {
		b.Fatal(err)
	}
	const period = 5 * time.Second
	wait := func() { time.Sleep(period) }
	writeDuring(b, c, 16, 0, wait) // warm-up
	rate := utilization * float64(len(writeDuring(b, c, 16, 0, wait))) / period.Seconds()
	steady := writeDuring(b, c, 256, rate, func() { time.Sleep(3 * period) })
	began := time.Now()
	joining := writeDuring(b, c, 256, rate, func() {
		nodes[3].start()
		await(b, 10*time.Minute, func() error {
			time.Sleep(time.Second) // a status is not free
			return cleanedUp(nodes[0], 4, 3*million)
		})
	})
	took := time.Since(began)
	after := writeDuring(b, c, 256, rate, func() { time.Sleep(3 * period) })
	p99 := func(sorted []time.Duration) float64 { return sorted[len(sorted)*99/100].Seconds() * 1000 }
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(rate, "writes/s")
	b.ReportMetric(took.Seconds(), "s-join")
	b.ReportMetric(p99(steady), "ms-p99-steady")
	b.ReportMetric(p99(joining), "ms-p99-join")
	b.ReportMetric(p99(after), "ms-p99-after")
	b.ReportMetric(p99(joining)/p99(steady), "p99-ratio")
	b.ReportMetric(slices.Max(joining).Seconds()*1000, "ms-max-join")
}

// cleanedUp returns nil once a rebalance is over and the members hold at most so many keys in all.
func cleanedUp(n *node, members int, keys int64) error {
	st, err := n.status()
	if err != nil {
		return err
	}
	for _, m := range st.Members {
		keys -= m.Keys
	}
	if !st.Settled || len(st.Members) != members || keys < 0 {
		return fmt.Errorf("%s sees %+v", n.name, st)
	}
	return nil
}

// writeDuring overwrites records while during runs, and returns the sorted latencies. A rate of 0
// is unlimited. Otherwise latency counts from when a write was due, to avoid coordinated omission.
func writeDuring(b *testing.B, c *client.Client, writers int, rate float64, during func()) []time.Duration {
	ctx, stop := context.WithCancel(b.Context())
	defer stop()
	latencies, began := make([][]time.Duration, writers), time.Now()
	var running sync.WaitGroup
	for w := range writers {
		running.Go(func() {
			for i := w; ctx.Err() == nil; i += writers {
				due := time.Now()
				if rate > 0 {
					due = began.Add(time.Duration(float64(i) / rate * float64(time.Second)))
					time.Sleep(time.Until(due))
				}
				if _, err := c.Put(ctx, key36(rand.IntN(million)), []byte(value36)); err != nil && ctx.Err() == nil {
					b.Error(err)
					return
				}
				latencies[w] = append(latencies[w], time.Since(due))
			}
		})
	}
	during()
	stop()
	running.Wait()
	return slices.Sorted(slices.Values(slices.Concat(latencies...)))
}
