package service

import (
	"cmp"
	"fmt"

	"github.com/thunderdb/thunderdb/internal/collection/jsonvalue"
	"github.com/thunderdb/thunderdb/internal/store/validate"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/service/redis/command"
	"github.com/thunderdb/thunderdb/txn/condtxn"
)

// Txn runs a client.Txn in JSON, and returns the client.TxnResult in JSON. writes reports that the
// transaction has a write in either branch, and so may have been applied despite an error.
func (s *Session) Txn(doc []byte) (result []byte, writes bool, err error) {
	if doc, err = jsonvalue.CheckText(doc); err != nil {
		return nil, false, validate.BadRequest(err)
	}
	request, err := condtxn.Parse(doc, condtxn.Limits{Key: s.Key, Value: s.MaxValue(), Steps: s.Keys, Read: s.Reply}, s.Grant)
	if err != nil {
		return nil, false, err
	}
	request.DB = s.DB
	for key := range request.Keys() {
		s.request.noteKey(s.DB, key)
		s.request.sample(s.DB.Key(key))
	}
	deletions, err := s.admitRanges(request.Ranges)
	if err != nil {
		return nil, false, err
	}
	request.NamesDeleted = s.Notifications.Wanted() != 0
	s.work.limitReply()
	answer, err := request.Run(s.transactJoined)
	deletions.end(answer, err)
	if err != nil {
		return nil, request.Writes, err
	}
	if s.Notifications.Wanted() != 0 {
		ops, results := answer.Writes(s.Now().UnixMilli())
		s.Notifications.Report(ops, func(i int) *kv.Result { return &results[i] })
	}
	// The reply of a write cannot be refused any more.
	if err := s.work.reserve(s.Copies * answer.Size()); err != nil && !request.Writes {
		return nil, false, err
	}
	result, err = answer.JSON()
	return result, request.Writes, err
}

// rangeDeletions has an element for each range of a transaction. It is nil for a listing.
type rangeDeletions []*MassDeletion

// admitRanges checks the ranges of both branches, and then logs the start of the deletions among them.
func (s *Session) admitRanges(ranges []condtxn.Range) (rangeDeletions, error) {
	deletions := make(rangeDeletions, len(ranges))
	for i, r := range ranges {
		req := node.ListRequest{DB: int(s.DB), Prefix: r.Prefix, Start: r.Start, End: r.End}
		err := cmp.Or(CheckBounds(&req), CheckRange(s.Grant, &req))
		if err == nil && r.Deletes {
			deletions[i] = NewRangeDeletion(s, &req)
			err = deletions[i].Check()
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", r.Place(), err)
		}
	}
	for _, deletion := range deletions {
		if deletion != nil {
			deletion.logStart()
		}
	}
	return deletions, nil
}

// end logs the outcome of each deletion, given that of the transaction.
func (all rangeDeletions) end(answer condtxn.Answer, err error) {
	var deleted map[int]int
	if err == nil && len(all) > 0 {
		deleted = answer.Deleted()
	}
	for i, deletion := range all {
		if deletion == nil {
			continue
		}
		count, hasRun := deleted[i]
		switch {
		case hasRun:
			deletion.End(nil, "keys", count)
		case err == nil:
			deletion.abort("reason", "the transaction has run its other branch")
		case command.MayHaveCommitted(err):
			deletion.End(err)
		default:
			deletion.abort("error", err)
		}
	}
}
