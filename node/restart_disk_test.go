package node

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/kv/pebblekv"
)

// meteredDisk counts the entries that a node scans.
type meteredDisk struct {
	*pebblekv.Store
	scanned *atomic.Int64
}

func (d meteredDisk) Scan(ctx context.Context, partition int, from []byte, visit func(*kv.Entry) bool) error {
	return d.ScanRange(ctx, partition, from, nil, visit)
}

func (d meteredDisk) ScanRange(ctx context.Context, partition int, from, end []byte, visit func(*kv.Entry) bool) error {
	return d.Store.ScanRange(ctx, partition, from, end, func(e *kv.Entry) bool {
		d.scanned.Add(1)
		return visit(e)
	})
}

func TestRestartUnderWritesDoesNotScanTheDisk(t *testing.T) {
	t.Parallel()
	const keys = 20_000
	var scanned atomic.Int64
	dirs := map[string]string{"n1": t.TempDir(), "n2": t.TempDir(), "n3": t.TempDir()}
	disks := map[string]*pebblekv.Store{}
	t.Cleanup(func() {
		for _, disk := range disks {
			_ = disk.Close()
		}
	})
	c := &cluster{t: t, replicas: 3, spots: map[string]*spot{}, wake: map[chan struct{}]bool{}}
	t.Cleanup(c.stopAll)
	start := func(name string) {
		disk, err := pebblekv.Open(dirs[name], pebblekv.Options{Partitions: testPartitions, NoSync: true})
		if err != nil {
			t.Fatal(err)
		}
		disks[name] = disk
		c.startOver(name, meteredDisk{disk, &scanned})
	}
	for name := range dirs {
		start(name)
	}
	c.awaitRing(3)
	ops := make([]kv.Op, keys)
	for i := range ops {
		ops[i] = kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: fmt.Append(nil, i)}, Need: kv.All}
	}
	for part := range slices.Chunk(ops, 1000) {
		for _, reply := range c.node("n1").DoAll(t.Context(), part) {
			if reply.Err != nil {
				t.Fatal(reply.Err)
			}
		}
	}

	scanned.Store(0)
	writing, stop := context.WithCancel(t.Context())
	var writer sync.WaitGroup
	defer writer.Wait()
	defer stop()
	writer.Go(func() {
		for writing.Err() == nil {
			c.node("n1").Do(writing, &kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: []byte("0")}}, nil) // It may fail during the restart.
		}
	})
	c.kill("n3")
	if err := disks["n3"].Close(); err != nil {
		t.Fatal(err)
	}
	start("n3")
	c.awaitRing(3)
	n := c.node("n3")
	c.await(func() bool {
		counts, err := n.Count(t.Context())
		return err == nil && counts[0] == KeyCount{Keys: keys, Agreed: true}
	})
	for p := range testPartitions {
		digests, err := n.replica.Local(false).Digests(t.Context(), []int{p})
		if err != nil || !digests[0].Known() || digests[0].Empty() {
			t.Fatalf("partition %d has the digest %v, %v", p, digests, err)
		}
	}
	t.Logf("the nodes have scanned %d entries", scanned.Load())
	if scanned.Load() >= keys { // Repair may walk the partition of the key that is being written.
		t.Errorf("want fewer than the %d of one store", keys)
	}
}
