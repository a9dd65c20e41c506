package txn

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/internal/vocab/claim"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/peer"
)

func TestRequestRecordsABoundedNumberOfGroups(t *testing.T) {
	t.Parallel()
	r, private := new(request), newCache()
	tx := &Tx{w: &workspace{cache: &private}, scope: scope{request: r}, err: errLong}
	for i := range 10 * maxKeys {
		tx.Prefetch(fmt.Appendf(nil, "{%d}", i))
	}
	if len(r.groups) == 0 || len(r.groups) > maxKeys+1 {
		t.Errorf("it has recorded %d groups", len(r.groups))
	}
}

// Release 85f0f7e refuses any other length, and a deposed executor's sweeper can reach it.
func TestSweepOfJournalZeroHasTheArgumentOfLevel1(t *testing.T) {
	t.Parallel()
	l := New(Config{})
	for j, size := range map[claim.Journal]int{0: 8, 5: 9} {
		arg := newExecutor(l.endpoints.of(j), new(head)).treeArg(7)
		if tree, asker, err := decodeTreeArg([][]byte{arg}); len(arg) != size || tree != 7 || asker != j || err != nil {
			t.Errorf("journal %d: %v gives %d, %d, %v", j, arg, tree, asker, err)
		}
	}
}

func TestOtherJournalsLeaveTheLastFreeSpaceToJournalZero(t *testing.T) {
	t.Parallel()
	l := New(Config{})
	for _, c := range []struct {
		journal      claim.Journal
		free, growth int
		want         error
	}{{1, 500, 50, nil}, {1, 150, 50, errSpans}, {1, 150, 0, nil}, {0, 150, 50, nil}, {0, 90, 50, kv.ErrFull}} {
		e := newExecutor(l.endpoints.of(c.journal), new(head))
		e.room.last.Store(&measurement{free: c.free, total: 800})
		if got := e.admit(c.growth, 0, false); !errors.Is(got, c.want) {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

// unlistable is a node in a cluster where some partition has no quorum.
type unlistable struct {
	remote
	store segmentStore
}

func (n unlistable) DoAll(ctx context.Context, ops []kv.Op) []kv.Result {
	return n.store.DoAll(ctx, ops)
}

func (unlistable) List(context.Context, node.ListRequest) (node.Page, error) {
	return node.Page{}, peer.ErrUnavailable
}

func TestEvictionDoesNotWaitForAnUnavailablePartition(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := New(Config{})
		l.Attach(unlistable{store: segmentStore{values: map[string][]byte{
			string(registryKey): (&registry{started: 1 << 1}).encode(), string(headKeys[1]): (&head{unclean: true}).encode(),
		}}})
		ctx, cancel := context.WithTimeout(t.Context(), requestTimeout-time.Second)
		defer cancel()
		if newExecutor(l.endpoints.of(0), new(head)).survey(ctx); ctx.Err() != nil {
			t.Error("the requests that wait for eviction have timed out")
		}
	})
}
