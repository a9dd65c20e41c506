package keyspace

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/internal/txn/format"
	"github.com/thunderdb/thunderdb/internal/txn/origin"
	"github.com/thunderdb/thunderdb/internal/txn/storage"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

// olderCluster has empty stores, and an executor that knows only format.ClearProgram.
type olderCluster struct {
	storage.Node
	deleted []string
}

func (*olderCluster) Name() string             { return "origin" }
func (*olderCluster) Enabled(bool) error       { return nil }
func (*olderCluster) Replicas([]byte) []string { return []string{"executor"} }

func (*olderCluster) DoAll(_ context.Context, ops []kv.Op) []kv.Result {
	return slices.Repeat([]kv.Result{{Err: kv.ErrNotFound}}, len(ops))
}

func (c *olderCluster) SendOn(_ context.Context, _ string, _ uint8, message []byte) ([]byte, error) {
	f, err := format.DecodeFrame(message[1:])
	if err != nil {
		return nil, err
	}
	reply := format.Reply{Executor: "executor"}
	for _, r := range f.Requests {
		result := format.Result{ID: r.ID}
		switch {
		case r.Program != format.ClearProgram:
			result.Status, result.Data = format.EncodeError(kv.Refusal("ERR unsupported"))
		case len(r.Args) == 0:
			result.Data = []byte("mark")
		case string(r.Args[0]) == "mark":
			for _, key := range r.Args[1:] {
				c.deleted = append(c.deleted, string(key))
			}
			result.Data = []byte{1}
		}
		reply.Results = append(reply.Results, result)
	}
	var answer format.Encoder
	answer.Reply(&reply)
	return answer, nil
}

func TestClearWorksWithAnExecutorOfAnOlderRelease(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		cluster := new(olderCluster)
		client := &origin.Client{Node: cluster, Memory: work.Fixed(512 << 20), Homes: new(storage.Homes), Limits: new(origin.Limits)}
		o := client.NewOrigin(0, nil)
		client.At = func(claim.Journal) *origin.Origin { return o }
		var running sync.WaitGroup
		running.Go(func() { o.Run(t.Context()) })
		t.Cleanup(running.Wait)
		journals := &Journals{Store: &storage.Store{Node: cluster}, Client: client, Upgraded: func() bool { return false }}

		page := node.Page{Entries: make([]node.Listed, 1), Complete: true}
		page.Entries[0].Key = []byte("k")
		ok, err := Clear(t.Context(), journals, 0, func() node.Page { return page })
		if !ok || err != nil || !slices.Equal(cluster.deleted, []string{"k"}) {
			t.Errorf("got %t and %v, and deleted %q", ok, err, cluster.deleted)
		}
	})
}
