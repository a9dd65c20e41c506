package sweep

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/ring"
	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/origin"
	"github.com/thunderdb/thunderdb/txn/storage"
)

func TestSweepArgumentNamesOnlyJournalsOtherThanZero(t *testing.T) {
	t.Parallel()
	for j, size := range map[claim.Journal]int{0: 8, 5: 9} {
		arg := treeArg(7, j)
		if tree, asker, err := DecodeTreeArg([][]byte{arg}); len(arg) != size || tree != 7 || asker != j || err != nil {
			t.Errorf("journal %d: %v gives %d, %d, %v", j, arg, tree, asker, err)
		}
	}
}

// unlistable is a node in a cluster where some partition has no quorum, and where executors answer nothing.
type unlistable struct {
	origin.Node
	values map[string][]byte
}

func (unlistable) Name() string     { return "n1" }
func (unlistable) Ring() *ring.Ring { return nil }

func (n unlistable) DoAll(_ context.Context, ops []kv.Op) []kv.Result {
	results := make([]kv.Result, len(ops))
	for i, op := range ops {
		results[i].Entry.Value = n.values[string(op.Key)]
	}
	return results
}

func (unlistable) List(context.Context, node.ListRequest) (node.Page, error) {
	return node.Page{}, peer.ErrUnavailable
}

func TestEvictionDoesNotWaitForAnUnavailablePartition(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := unlistable{values: map[string][]byte{
			string(format.RegistryKey): (&format.Registry{Started: 1 << 1}).Encode(),
			string(format.HeadKey(1)):  (&format.Head{Unclean: true}).Encode(),
		}}
		client := &origin.Client{Node: n, Limits: new(origin.Limits)}
		client.At = func(j claim.Journal) *origin.Origin { return client.NewOrigin(j, nil) }
		ctx, cancel := context.WithTimeout(t.Context(), format.RequestTimeout-time.Second)
		defer cancel()
		New(Config{Store: &storage.Store{Node: n}, Client: client}).survey(ctx)
		if ctx.Err() != nil {
			t.Error("the requests that wait for eviction have timed out")
		}
	})
}
