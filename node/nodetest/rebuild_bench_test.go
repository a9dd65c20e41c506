package nodetest

import (
	"context"
	"fmt"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/ring"
)

const (
	rebuildMembers = 12
	// rebuildBandwidth is the bytes per second that each node can send, and can receive. It is so low
	// that the CPU does not count.
	rebuildBandwidth = 1 << 20
	rebuildNodeBytes = 24 << 20
	rebuildValueSize = 16 << 10
)

// BenchmarkRebuild measures, in real time, how long a cluster takes to restore three replicas after it
// has lost a member. docs/design/topology.md has the results.
func BenchmarkRebuild(b *testing.B) {
	const lost = "n5"
	repairs := []struct {
		name string
		do   func(b *testing.B, c *Cluster)
	}{
		{"forget", func(b *testing.B, c *Cluster) {
			if err := c.Forget(b.Context(), "n1", lost, false); err != nil {
				b.Fatal(err)
			}
		}},
		{"new-disk", func(_ *testing.B, c *Cluster) { c.Wipe(lost) }},
	}
	for _, repair := range repairs {
		for _, layout := range []ring.Layout{ring.Scattered, ring.Grouped} {
			b.Run(repair.name+"/"+layout.String(), func(b *testing.B) {
				for b.Loop() {
					b.StopTimer()
					c := newFilledCluster(b, layout)
					c.Kill(lost)
					c.Pass(c.opts.Detect + time.Second)
					b.StartTimer()
					repair.do(b, c)
					c.AwaitSettled()
				}
			})
		}
	}
}

// newFilledCluster returns a cluster with limited bandwidth, whose replicas hold the same data.
func newFilledCluster(b *testing.B, layout ring.Layout) *Cluster {
	opts := Options{Partitions: kv.DefaultPartitions, Transit: &Transit{}}
	cards := map[string]*networkCard{}
	for i := range rebuildMembers {
		name := fmt.Sprint("n", i+1)
		opts.Nodes = append(opts.Nodes, name)
		cards[Addr(name)] = new(networkCard)
	}
	opts.extend = func(l *life, cfg *node.Config) layer {
		cfg.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			conn, err := l.host.Dial(ctx, addr)
			if err != nil {
				return nil, err
			}
			return limitedConn{Conn: conn, local: cards[Addr(l.name)], remote: cards[addr]}, nil
		}
		return nil
	}
	c := New(b, opts)
	c.Await("the layout", func() error { return c.Node("n1").SetLayout(b.Context(), layout, node.ChangeOptions{}) })
	c.AwaitSettled()

	r := c.Node("n1").Ring()
	value := make([]byte, rebuildValueSize)
	for i := range rebuildMembers * rebuildNodeBytes / rebuildValueSize / r.Copies() {
		e := kv.Entry{Key: fmt.Append(nil, i), Value: value, Version: kv.Version{Time: 1, Node: 1}}
		for _, at := range r.Replicas(r.Partition(e.Key)) {
			if err := c.Store(r.Members()[at].Name).Apply(b.Context(), []kv.Entry{e}, nil); err != nil {
				b.Fatal(err)
			}
		}
	}
	for _, name := range opts.Nodes { // A restart rebuilds the digests.
		c.Stop(name)
	}
	for _, name := range opts.Nodes {
		c.Start(name)
	}
	c.AwaitSettled()
	return c
}

// networkCard limits the traffic of a node in each direction.
type networkCard struct{ in, out queue }

// queue passes rebuildBandwidth bytes per second.
type queue struct {
	mu    sync.Mutex // guards empty
	empty time.Time
}

// add returns the time at which the bytes will have passed.
func (q *queue) add(bytes int) time.Time {
	q.mu.Lock()
	defer q.mu.Unlock()
	if now := time.Now(); q.empty.Before(now) {
		q.empty = now
	}
	q.empty = q.empty.Add(time.Duration(bytes) * time.Second / rebuildBandwidth)
	return q.empty
}

// limitedConn is a dialed connection. It charges the traffic of both directions to both ends.
type limitedConn struct {
	net.Conn
	local, remote *networkCard
}

func (c limitedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p[:min(len(p), rebuildValueSize)])
	transmit(n, c.remote, c.local)
	return n, err
}

func (c limitedConn) Write(p []byte) (int, error) {
	transmit(len(p), c.local, c.remote)
	return c.Conn.Write(p)
}

func transmit(bytes int, from, to *networkCard) {
	sent, received := from.out.add(bytes), to.in.add(bytes)
	time.Sleep(max(time.Until(sent), time.Until(received)))
}
