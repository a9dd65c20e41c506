package service

import (
	"context"
	"slices"
	"strconv"
	"testing"

	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/peer"
)

// risingNode answers each read with the number of its call. It fails one read of the first call.
type risingNode struct {
	*fakeNode
	failing int
	err     error
}

func (n risingNode) Do(ctx context.Context, op *kv.Op, _ []byte) node.Reply {
	return n.DoAll(ctx, []kv.Op{*op})[0]
}

func (n risingNode) DoAll(_ context.Context, ops []kv.Op) []node.Reply {
	n.calls = append(n.calls, len(ops))
	replies := make([]node.Reply, len(ops))
	for i := range replies {
		replies[i].Entry.Value = []byte(strconv.Itoa(len(n.calls)))
	}
	if len(n.calls) == 1 {
		replies[n.failing].Result = kv.Result{Err: n.err}
	}
	return replies
}

func TestLaterReadsOfAKeyAreRepeatedAfterAPostponedOne(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		failing int
		err     error
		want    []string
	}{
		"a busy executor":          {2, work.ErrBusy, []string{"1", "1", "2", "1", "3"}},
		"the first is too large":   {0, peer.ErrLater, []string{"2", "1", "3", "1", "4"}},
		"a later one is too large": {2, peer.ErrLater, []string{"1", "1", "2", "2", "2"}},
	} {
		var reads []kv.Op
		for _, key := range arguments("k", "other", "k", "other", "k") {
			reads = append(reads, opkind.NewRead(key, true))
		}
		results := open(t, risingNode{newFakeNode(t), test.failing, test.err}).Start(reads)
		var got []string
		for range reads {
			_, replies := results.Next(1)
			got = append(got, string(replies[0].Entry.Value))
		}
		if !slices.Equal(got, test.want) {
			t.Errorf("%s: the reads were answered by the calls %v, want %v", name, got, test.want)
		}
	}
}
