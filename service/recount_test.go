package service

import (
	"context"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/budget"
	"github.com/thunderdb/thunderdb/internal/limits/clientmem"
	"github.com/thunderdb/thunderdb/node"
)

// uncounted is a node that has no counts at first. A listing has as many full pages as the node had at its start.
type uncounted struct {
	*fakeNode
	page             []node.Listed
	pageTime         time.Duration
	pages, completed atomic.Int64
	counted          atomic.Bool
}

func newUncounted(t *testing.T, pages int64) *uncounted {
	n := &uncounted{fakeNode: newFakeNode(t), page: make([]node.Listed, PageKeys)}
	n.pages.Store(pages)
	return n
}

func (n *uncounted) List(_ context.Context, req node.ListRequest) (node.Page, error) {
	left, err := strconv.Atoi(req.Cursor)
	if err != nil {
		left = int(n.pages.Load())
	}
	time.Sleep(n.pageTime)
	if left == 1 {
		n.completed.Add(1)
	}
	return node.Page{Entries: n.page, Cursor: strconv.Itoa(left - 1), Complete: left == 1}, nil
}

func (n *uncounted) Count(context.Context) ([]node.KeyCount, error) {
	if !n.counted.Load() {
		return nil, node.ErrCounting
	}
	return []node.KeyCount{{Keys: n.pages.Load() * PageKeys}}, nil
}

func TestClientsThatHaveHungUpShareListings(t *testing.T) {
	t.Parallel()
	for countsArrive, wantListings := range map[bool]int64{false: 2, true: 0} {
		synctest.Test(t, func(t *testing.T) {
			n := newUncounted(t, 1000)
			n.pageTime = time.Millisecond
			service := newService(n, budget.New(1<<30))
			var clients sync.WaitGroup
			for range 10 {
				clients.Go(func() {
					s := service.Open(t.Context(), new(clientmem.Room), auth.Cluster)
					defer s.Close()
					written := n.pages.Add(1) * PageKeys
					size, err := s.recount(func() bool { return true })
					if err != nil || size < written || size > n.pages.Load()*PageKeys {
						t.Errorf("got %d, %v after %d keys were written", size, err, written)
					}
				})
				time.Sleep(20 * time.Millisecond)
			}
			n.counted.Store(countsArrive)
			clients.Wait()
			if got := n.completed.Load(); got != wantListings {
				t.Errorf("%d complete listings, want %d", got, wantListings)
			}
		})
	}
}
