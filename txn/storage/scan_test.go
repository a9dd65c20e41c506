package storage

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/txn/format"
)

// endlessPages lists a page of a tree every millisecond.
type endlessPages struct{ Node }

func (endlessPages) List(context.Context, node.ListRequest) (node.Page, error) {
	time.Sleep(time.Millisecond)
	key := namespace.ClientKey(format.PageKey(nil, 1, 1))
	return node.Page{Entries: []node.Listed{{Entry: kv.Entry{Key: key}, DB: int(namespace.Internal), Size: format.MaxPageBytes}}}, nil
}

func TestScansOfPagesShareOneRate(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := Store{Node: endlessPages{}, Pace: NewPace()}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		var listed atomic.Int64
		var scans sync.WaitGroup
		for range 3 {
			scans.Go(func() {
				s.Scan(ctx, InternalKeys(format.PagePrefix, false), func(entries []node.Listed) error {
					listed.Add(int64(entries[0].Size))
					return nil
				})
			})
		}
		scans.Wait()
		if got := listed.Load(); got < 59*scanRate || got > 62*scanRate {
			t.Errorf("listed %d bytes in a minute, want about %d", got, 60*scanRate)
		}
	})
}
