package command

import (
	"context"
	"errors"
	"testing"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/service/redis/keyscan"
)

func TestKeysOutlastsItsSnapshotOnlyInATransaction(t *testing.T) {
	t.Parallel()
	pageOf := func(key string) []node.Listed { return []node.Listed{{Entry: kv.Entry{Key: []byte(key)}}} }
	pages := map[string]node.Page{
		"":     {Entries: pageOf("a"), Cursor: "next", Truncated: true},
		"next": {Entries: pageOf("b"), Complete: true},
	}
	source := func(_ context.Context, req node.ListRequest) (node.Page, error) { return pages[req.Cursor], nil }
	for inTransaction, wantErr := range map[bool]error{false: errTooBusy, true: nil} {
		l := Lister{
			Pager:         keyscan.Pager{List: func(req node.ListRequest) (node.Page, error) { return source(t.Context(), req) }},
			Atomic:        func(build node.PageBuilder) node.PageSource { return build.From(source) },
			ListFrom:      func(from node.PageSource, req node.ListRequest) (node.Page, error) { return from(t.Context(), req) },
			Reserve:       func(int) error { return nil },
			InTransaction: inTransaction,
		}
		keys, _, err := l.Read(t.Context(), Selection{Pattern: "*"})
		if !errors.Is(err, wantErr) || err == nil && len(keys) != 2 {
			t.Errorf("in a transaction: %t: got %q and %v, want both keys or %v", inTransaction, keys, err, wantErr)
		}
	}
}
