package notify

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/test/testkit/fakes"
)

// indexedNode counts the reaper's scans, but not those behind its summaries.
type indexedNode struct {
	*reapedNode
	scans atomic.Int64
}

func (n *indexedNode) ScanStore(ctx context.Context, partition int, visit func(*kv.Entry) bool) error {
	n.scans.Add(1)
	return n.reapedNode.ScanStore(ctx, partition, visit)
}

func (n *indexedNode) Scan(ctx context.Context, partition int, _ []byte, visit func(*kv.Entry) bool) error {
	return n.reapedNode.ScanStore(ctx, partition, visit)
}

func TestReaperScansOnlyIfTheIndexMayLackAKey(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		stored  func(kv.Entry) kv.Entry
		unbuilt bool
		scans   int64
	}{
		"values":     {stored: func(e kv.Entry) kv.Entry { return e }},
		"claims":     {stored: func(e kv.Entry) kv.Entry { return (&claim.Claim{Entry: e}).Stored() }},
		"tombstones": {stored: func(e kv.Entry) kv.Entry { return kv.Entry{Key: e.Key, Expires: e.Expires, Deleted: true} }, scans: 1},
		"no summary": {stored: func(e kv.Entry) kv.Entry { return e }, unbuilt: true, scans: 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				const keys, apart = 10, 10 * time.Second
				n := &indexedNode{reapedNode: &reapedNode{bus: NewBus(hclog.NewNullLogger()), entries: map[string]kv.Entry{}}}
				for i := range int64(keys) {
					n.entries[fmt.Sprint(i)] = test.stored(kv.Entry{Key: fmt.Append(nil, i), Expires: n.Now() + (i+1)*apart.Milliseconds()})
				}
				summaries := fakes.NewSummaries(n, 1)
				if test.unbuilt {
					summaries.Drop(0)
				}
				n.bus.Summaries = summaries
				n.bus.Attach(n)
				go n.bus.Run(t.Context())
				n.bus.Listen(Expired, n)
				time.Sleep(time.Second)
				for want := keys; want >= 0; want-- {
					n.with(func() {
						if len(n.entries) != want {
							t.Errorf("%d keys are left, want %d", len(n.entries), want)
						}
					})
					time.Sleep(apart)
				}
				if n.scans.Load() != test.scans {
					t.Errorf("%d scans, want %d", n.scans.Load(), test.scans)
				}
			})
		})
	}
}
