package service

import (
	"context"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/service/watch/notify"
)

// report sends the keyspace events of a call to the node, and removes them from its replies.
func (s *Session) report(ops []kv.Op, replies []node.Reply) {
	classes := ^notify.Flags(0)
	if s.fetch.quiet {
		classes &^= notify.Miss
	}
	s.Notifications.ReportOnly(classes, ops, func(i int) *kv.Result { return &replies[i].Result })
}

// StartImport is [txn.Layer.Import] with the keyspace events of a Put. skipExpired is as in [txn.Import].
func (s *Service) StartImport(key []byte, t collection.Type, cond *kv.Condition, id string, after int, skipExpired bool) Import {
	put := kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: key, ContentType: t.ContentType()}}
	in := s.Transactions.Import(key, t, cond, id, after)
	in.SkipExpired = skipExpired
	return reportedImport{in, s.Notifications, put}
}

type reportedImport struct {
	Import
	bus *notify.Bus
	put kv.Op
}

func (i reportedImport) Commit(ctx context.Context, expires int64) kv.Result {
	result := i.Import.Commit(ctx, expires)
	i.bus.Report([]kv.Op{i.put}, func(int) *kv.Result { return &result })
	return result
}
