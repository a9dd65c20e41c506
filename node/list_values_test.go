package node

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/kv/memorykv"
)

// listingMark is the context key that tells the scans of a listing from those in the background.
type listingMark struct{}

// visitCounter counts the entries that marked scans visit.
type visitCounter struct {
	*memorykv.Store
	visited atomic.Int64
}

func (s *visitCounter) Scan(ctx context.Context, p int, from []byte, visit func(*kv.Entry) bool) error {
	return s.ScanRange(ctx, p, from, nil, visit)
}

func (s *visitCounter) ScanRange(ctx context.Context, p int, from, end []byte, visit func(*kv.Entry) bool) error {
	return s.Store.ScanRange(ctx, p, from, end, func(e *kv.Entry) bool {
		if ctx.Value(listingMark{}) != nil {
			s.visited.Add(1)
		}
		return visit(e)
	})
}

func TestListReadsEachValueAboutOnce(t *testing.T) {
	t.Parallel()
	memory, err := memorykv.New(memorykv.Options{Partitions: testPartitions})
	if err != nil {
		t.Fatal(err)
	}
	store := &visitCounter{Store: memory}
	c := newCluster(t, 0)
	n := c.startOver("n1", store)
	c.awaitRing(1)
	const keys = 200
	for i := range keys {
		c.put(n, fmt.Sprint(i), strings.Repeat("v", 1000))
	}
	ctx := context.WithValue(t.Context(), listingMark{}, true)
	listed := 0
	req := ListRequest{Limit: 1000, Bytes: 20_000, Values: true}
	for page := (Page{}); !page.Complete; req.Cursor = page.Cursor {
		if page, err = n.List(ctx, req); err != nil {
			t.Fatal(err)
		}
		listed += len(page.Entries)
	}
	if visited := store.visited.Load(); listed != keys || visited < keys || visited > keys*5/4 {
		t.Errorf("listed %d of %d keys, and read %d", listed, keys, visited)
	}
}
