package service

import (
	"github.com/thunderdb/thunderdb/internal/collection/jsonvalue"
	"github.com/thunderdb/thunderdb/internal/store/validate"
	"github.com/thunderdb/thunderdb/internal/txn/condtxn"
	"github.com/thunderdb/thunderdb/kv"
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
	s.work.limitReply()
	answer, err := request.Run(s.transactJoined)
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
