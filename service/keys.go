package service

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/internal/store/validate"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/service/redis/command"
	"github.com/thunderdb/thunderdb/txn"
)

// This file serves operations on the keys of database 0, as HTTP and the embedded client know them. A
// collection is read whole. Its stored bytes and reserved content type never reach a client: reads go through
// jsonvalue.Render, and writes through Check or PutCollection.

// Check returns an error unless an operation is valid, and the client may perform it.
func (s *Service) Check(g *auth.Grant, op *kv.Op) error {
	if err := cmp.Or(validate.Key(op.Key, s.Key), validate.Value(op.Value, s.MaxValue()), validate.ContentType(op.ContentType)); err != nil {
		return err
	}
	return g.CheckOp(op)
}

// Do checks and performs an operation. The reply is valid until the session's next call.
func (s *Session) Do(op *kv.Op) *node.Reply {
	if err := s.Check(s.Grant, op); err != nil {
		return s.refuse(err)
	}
	return s.do(op)
}

// Renew is Do for an operation that only gives a key op.Expires, if op.If holds. A missing key is kv.ErrNotFound, whatever the
// condition.
func (s *Session) Renew(op *kv.Op) *node.Reply {
	renewal := command.ExpireAt(op.Key, op.Expires)
	renewal.If = op.If
	reply := s.Do(&renewal)
	isMissing := reply.Err == nil && !reply.Existed
	if errors.Is(reply.Err, kv.ErrPrecondition) {
		isMissing = reply.Entry.Deleted || reply.Entry.Version.IsZero()
	}
	if isMissing {
		reply.Err = kv.ErrNotFound
	}
	return reply
}

func (s *Session) do(op *kv.Op) *node.Reply {
	ops := s.fetch.op[:]
	ops[0] = *op
	ops[0].Key = s.DB.Key(op.Key)
	txn.Inline(&ops[0])
	replies, _ := s.perform(ops, 0)
	return &replies[0]
}

func (s *Session) refuse(err error) *node.Reply {
	s.fetch.single[0] = node.Reply{Result: kv.Result{Err: err}}
	return &s.fetch.single[0]
}

// DoAll checks all operations, and then performs them, not atomically. It calls visit for each in order,
// with a reply that is valid only during the call.
func (s *Session) DoAll(ops []kv.Op, visit func(*kv.Op, *node.Reply)) error {
	for i := range ops {
		if err := s.Check(s.Grant, &ops[i]); err != nil {
			return fmt.Errorf("element %d: %w", i, err)
		}
		txn.Inline(&ops[i])
	}
	s.fetch.separate = true
	defer func() { s.fetch.separate = false }()
	results := s.Start(namespace.ID(0).Ops(ops))
	for i := range ops {
		_, replies := results.Next(1)
		visit(&ops[i], &replies[0])
	}
	return nil
}
