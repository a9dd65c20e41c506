package notify

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

// reapedNode is a cluster of one with a subscriber. Each batch of reaps takes 100 ms.
type reapedNode struct {
	bus *Bus

	mu             sync.Mutex // guards what follows
	entries        map[string]kv.Entry
	failure        error // of all calls
	leap           int64 // of its clock, which Passed does not follow
	backup         bool  // another node coordinates
	pins, unpinned int   // in effect; reaps without any
	expired        int
}

func (*reapedNode) Members() ([]string, int) { return []string{"n1"}, 0 }
func (*reapedNode) Name() string             { return "n1" }
func (*reapedNode) Partitions() int          { return 1 }
func (*reapedNode) Passed() int64            { return time.Now().UnixMilli() }
func (*reapedNode) Configured(Flags)         {}

func (n *reapedNode) with(f func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	f()
}

func (n *reapedNode) Notify(Event) { n.with(func() { n.expired++ }) }

func (n *reapedNode) Now() (now int64) {
	n.with(func() { now = n.Passed() + n.leap })
	return now
}

func (n *reapedNode) Coordinates([]byte) (first bool) {
	n.with(func() { first = !n.backup })
	return first
}

func (n *reapedNode) PinTombstones() (int64, func()) {
	n.with(func() { n.pins++ })
	return 0, func() { n.with(func() { n.pins-- }) }
}

func (n *reapedNode) PublishTo(_ context.Context, _ string, messages []kv.Op) error {
	for i := range messages {
		n.bus.Receive(&messages[i])
	}
	return nil
}

func (n *reapedNode) Peek(_ context.Context, key []byte) (e kv.Entry, err error) {
	n.with(func() { e, err = n.entries[string(key)], n.failure })
	return e, err
}

func (n *reapedNode) ScanStore(_ context.Context, _ int, visit func(*kv.Entry) bool) (err error) {
	var all []kv.Entry
	n.with(func() {
		for _, e := range n.entries {
			all = append(all, e)
		}
		err = n.failure
	})
	for i := 0; err == nil && i < len(all); i++ {
		visit(&all[i])
	}
	return err
}

func (n *reapedNode) DoAll(_ context.Context, ops []kv.Op) []node.Reply {
	time.Sleep(100 * time.Millisecond)
	replies, now := make([]node.Reply, len(ops)), n.Now()
	n.with(func() {
		for i := range ops {
			replies[i].Err = n.failure
			if n.failure == nil {
				replies[i].Expired = opkind.Unreported(new(n.entries[string(ops[i].Key)]), now)
				delete(n.entries, string(ops[i].Key))
			}
			if n.pins == 0 {
				n.unpinned++
			}
		}
	})
	return replies
}

// expectAfter checks the number of events after some simulated time.
func (n *reapedNode) expectAfter(t *testing.T, d time.Duration, want int) {
	t.Helper()
	time.Sleep(d)
	n.with(func() {
		if n.expired != want {
			t.Errorf("%d events, want %d", n.expired, want)
		}
	})
}

// withReaper runs a test on a node whose keys expire after ten seconds.
func withReaper(t *testing.T, keys int, run func(t *testing.T, n *reapedNode)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := &reapedNode{bus: NewBus(hclog.NewNullLogger()), entries: map[string]kv.Entry{}}
		for i := range keys {
			n.entries[fmt.Sprint(i)] = kv.Entry{Key: fmt.Append(nil, i), Expires: n.Now() + 10_000}
		}
		n.bus.Attach(n)
		go n.bus.Run(t.Context())
		n.bus.Listen(Expired, n)
		run(t, n)
	})
}

func TestReaperDoesNotFollowAClockThatLeaps(t *testing.T) {
	withReaper(t, 3, func(t *testing.T, n *reapedNode) {
		n.with(func() { n.leap = time.Hour.Milliseconds() })
		n.expectAfter(t, 6*time.Second, 0)
		n.expectAfter(t, 5*time.Second, 3)
	})
}

func TestReaperLeavesAKeyToItsCoordinatorAtFirst(t *testing.T) {
	withReaper(t, 3, func(t *testing.T, n *reapedNode) {
		n.with(func() { n.backup = true })
		n.expectAfter(t, 12*time.Second, 0)
		n.expectAfter(t, 2*time.Second, 3)
	})
}

func TestReaperRetries(t *testing.T) {
	for step, failAt := range map[string]time.Duration{"scan": 0, "read": time.Second, "reap": 10*time.Second + 75*time.Millisecond} {
		t.Run(step, func(t *testing.T) {
			withReaper(t, 3, func(t *testing.T, n *reapedNode) {
				time.Sleep(failAt)
				n.with(func() { n.failure = kv.ErrUnavailable })
				n.expectAfter(t, 20*time.Second, 0)
				n.with(func() { n.failure = nil })
				n.expectAfter(t, 2*time.Second, 3)
			})
		})
	}
}

func TestReaperKeepsTombstonesWhileItIsBehind(t *testing.T) {
	const keys = 4 * reapKeys
	withReaper(t, keys, func(t *testing.T, n *reapedNode) {
		n.expectAfter(t, 12*time.Second, keys)
		n.with(func() {
			if n.unpinned != 0 || n.pins != 0 {
				t.Errorf("%d reaps had no pin, and %d pins are left", n.unpinned, n.pins)
			}
		})
	})
}

// slowStoreNode has eight partitions, each of which takes a tick to scan.
type slowStoreNode struct{ *reapedNode }

func (slowStoreNode) Partitions() int { return 8 }

func (n slowStoreNode) ScanStore(ctx context.Context, partition int, visit func(*kv.Entry) bool) error {
	time.Sleep(tickEvery)
	return n.reapedNode.ScanStore(ctx, partition, func(e *kv.Entry) bool {
		return kv.Partition(e.Key, n.Partitions()) != partition || visit(e)
	})
}

func TestReaperResumesAScanThatOutlastsATick(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const keys = 100
		n := &reapedNode{bus: NewBus(hclog.NewNullLogger()), entries: map[string]kv.Entry{}}
		for i := range keys {
			n.entries[fmt.Sprint(i)] = kv.Entry{Key: fmt.Append(nil, i), Expires: n.Now() + 10_000}
		}
		n.bus.Attach(slowStoreNode{n})
		go n.bus.Run(t.Context())
		n.bus.Listen(Expired, n)
		n.expectAfter(t, 11*time.Second, keys)
	})
}

func TestEvictionNeedsAMajorityOfTheReplicas(t *testing.T) {
	t.Parallel()
	for replicas := 1; replicas <= 5; replicas++ {
		var v evictions
		v.setMajority(replicas/2 + 1)
		for report := 1; report <= replicas; report++ {
			for version := range uint64(2) { // each version of a key has its own count
				if got := v.complete(&Event{Key: []byte("k"), evicted: 1 + version}); got != (report == replicas/2+1) {
					t.Errorf("report %d of %d: %t", report, replicas, got)
				}
			}
		}
	}
}
