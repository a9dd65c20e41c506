package lineage

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/network/backupproto"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/ring"
)

type fakeNode struct {
	ring    *ring.Ring
	entries map[string]kv.Entry
	err     error
}

func (n *fakeNode) Ring() *ring.Ring { return n.ring }

func (n *fakeNode) DoAll(_ context.Context, ops []kv.Op) []node.Reply {
	replies := make([]node.Reply, len(ops))
	for i, op := range ops {
		switch e, found := n.entries[string(op.Key)]; {
		case n.err != nil:
			replies[i].Err = n.err
		case op.Verb == kv.Put:
			n.entries[string(op.Key)] = op.Entry
		case found:
			replies[i].Entry = e
		default:
			replies[i].Err = kv.ErrNotFound
		}
	}
	return replies
}

func ringOf(t *testing.T, members, replicas int) *ring.Ring {
	t.Helper()
	record := ring.Record{Version: 1, Cluster: "c", Partitions: 64, Replicas: replicas}
	for i := range members {
		record.Members = append(record.Members, ring.Member{Name: fmt.Sprint("n", i), Storage: uint64(i + 1), Weight: 1})
	}
	r, err := ring.New(record)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

const savedID = 7

// withReceipt returns a cluster that has the receipt savedID, and a function that checks a receipt.
func withReceipt(t *testing.T, placement *ring.Ring) (*fakeNode, func(id uint64) error) {
	t.Helper()
	n := &fakeNode{ring: placement, entries: map[string]kv.Entry{}}
	receipts := New(n, time.Now)
	ticket, err := receipts.Serve(t.Context(), backupproto.ReceiptRequest{Action: backupproto.Start})
	if err == nil {
		_, err = receipts.Serve(t.Context(), backupproto.ReceiptRequest{Action: backupproto.Save, ID: savedID, Ticket: ticket})
	}
	if err != nil {
		t.Fatal(err)
	}
	return n, func(id uint64) error {
		_, err := receipts.Serve(t.Context(), backupproto.ReceiptRequest{Action: backupproto.Continue, ID: id})
		return err
	}
}

func TestRollbackOfAnyPartitionsReplicasLosesTheReceipt(t *testing.T) {
	t.Parallel()
	for _, placement := range []*ring.Ring{ringOf(t, 3, 1), ringOf(t, 3, 3), ringOf(t, 5, 3)} {
		for p := range placement.Partitions() {
			n, check := withReceipt(t, placement)
			intact := func(member int) bool { return !slices.Contains(placement.Replicas(p), member) }
			maps.DeleteFunc(n.entries, func(_ string, e kv.Entry) bool {
				return !slices.ContainsFunc(placement.Replicas(placement.Partition(e.Key)), intact)
			})
			if err := check(savedID); !errors.Is(err, node.ErrSince) {
				t.Errorf("after a rollback of members %v: %v", placement.Replicas(p), err)
			}
		}
	}
}

func TestReceiptOutlastsTheRing(t *testing.T) {
	t.Parallel()
	n, check := withReceipt(t, ringOf(t, 4, 3))
	n.ring = ringOf(t, 7, 3)
	if err := check(savedID); err != nil {
		t.Error(err)
	}
	if err := check(savedID + slots); !errors.Is(err, node.ErrSince) {
		t.Errorf("another receipt in the same slot: %v", err)
	}
}

func TestOutageFailsOnlyExportsThatNeedAReceipt(t *testing.T) {
	t.Parallel()
	n, check := withReceipt(t, ringOf(t, 3, 3))
	n.err = kv.ErrUnavailable
	if err := check(savedID); !errors.Is(err, kv.ErrUnavailable) {
		t.Errorf("got %v, want the outage", err)
	}
	if _, err := New(n, time.Now).Serve(t.Context(), backupproto.ReceiptRequest{Action: backupproto.Start}); err != nil {
		t.Error(err)
	}
}
