package nodetest

import (
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/txn"
	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/storage"
)

func TestExportWhileStoresRejectWrites(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		nodes   []string
		refusal error
	}{
		"one failing store": {[]string{"n1"}, kv.ErrUnavailable},
		"three full stores": {three, ErrBrimful},
	} {
		txnRounds(t, name, Options{Nodes: test.nodes}, func(t *testing.T, c *txnCluster) {
			failStores := func(err error) {
				for _, name := range test.nodes {
					c.FailStore(name, err)
				}
			}
			push := func(from, to int) {
				for i := from; i < to; i++ {
					c.expect(fmt.Sprint(i+1), "n1", "RPUSH", "list", strings.Repeat(fmt.Sprint(i%10), 1000))
				}
			}
			c.msetRange("n1", 0, exportedKeys, "old")
			push(0, 100)
			c.awaitNoClaims()
			push(100, 110) // These commits are only in the journals.
			c.msetRange("n1", exportedKeys-4, exportedKeys+4, "new")
			c.expect("2", "n1", "DEL", "k0", "k1")
			failStores(test.refusal)

			got := c.stallExport("n1", 0)
			outlasted := c.stallExport("n1", 0)
			if !got.snapshot.Frozen() {
				t.Fatal("the export has opened an ordinary snapshot")
			}
			found, err := got.finish()
			must(t, err)

			failStores(nil)
			c.awaitNoClaims()
			c.stallExport("n1", 0).expect(found)
			c.msetRange("n1", 0, 4, "later")
			outlasted.expectLost("resumed")
		})
	}
}

// freezeExport opens an export while the only store rejects writes, which it then accepts again.
func (c *txnCluster) freezeExport() *stalledExport {
	c.t.Helper()
	c.FailStore("n1", kv.ErrUnavailable)
	defer c.FailStore("n1", nil)
	x := c.stallExport("n1", 0)
	if !x.snapshot.Frozen() {
		c.t.Fatal("the export has opened an ordinary snapshot")
	}
	return x
}

func TestFrozenExportStopsBeforeALaterTransaction(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{Nodes: []string{"n1"}}, func(t *testing.T, c *txnCluster) {
		c.msetRange("n1", 0, exportedKeys, "old")
		x := c.freezeExport()
		c.msetRange("n1", 0, exportedKeys, "later")
		c.awaitNoClaims()
		if found, err := x.finish(); !errors.Is(err, txn.ErrSnapshotLost) || len(found) > 0 {
			t.Errorf("the export has sent %d keys, and ends with %v", len(found), err)
		}
	})
}

// The sweeper of a full store deletes the pages of an unreferenced tree without a commit.
func TestFrozenExportIsLostWithAPurgedCollection(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{Nodes: []string{"n1"}}, func(t *testing.T, c *txnCluster) {
		ctx := t.Context()
		c.expect("1", "n1", "EVAL", "for i = 1, 100 do redis.call('HSET', KEYS[1], i, string.rep('a', 800)) end return 1", "2", "hash", "other")
		c.Pass(time.Minute)
		x := c.freezeExport()
		defer x.snapshot.Close(ctx)
		page, err := x.snapshot.List(ctx, x.req)
		must(t, err)
		err = x.snapshot.Visit(ctx, &page, func(e *node.Listed) error {
			must(t, c.Put("n1", "hash", "replaced", ""))
			purged := kv.Entry{Key: format.PageKey(nil, collection.TreeOf(&e.Entry), 1), Deleted: true}
			must(t, storage.FirstError(x.p.Substrate.DoAll(ctx, []kv.Op{storage.PageOp(&purged, math.MaxUint64)})))
			return x.snapshot.Parts(ctx, &e.Entry, func([]byte, bool) error { return nil })
		})
		if !errors.Is(err, txn.ErrSnapshotLost) || !strings.Contains(err.Error(), "removed") {
			t.Errorf("got %v, want a snapshot that was lost with the collection", err)
		}
	})
}

func TestChangesSinceAFrozenExportAreCompleteOrRefused(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{Nodes: []string{"n1"}}, func(t *testing.T, c *txnCluster) {
		c.msetRange("n1", 0, 4, "old")
		began := time.Now().UnixMilli()
		x := c.freezeExport()
		x.req.Retain = true
		_, err := x.finish()
		must(t, err)
		c.expect("2", "n1", "DEL", "k0", "k1")
		c.Pass(2 * time.Minute)
		page, err := x.p.Node.List(t.Context(), node.ListRequest{Prefix: []byte("k0"), Since: began, Previous: began, Limit: 10})
		hasDeletion := len(page.Entries) == 1 && page.Entries[0].Deleted
		if !hasDeletion && !errors.Is(err, node.ErrSince) {
			t.Errorf("the changes are %+v, %v", page.Entries, err)
		}
	})
}
