package service

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/shorten"
	"github.com/thunderdb/thunderdb/internal/collection/jsonvalue"
	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/internal/store/validate"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/service/redis/command"
	"github.com/thunderdb/thunderdb/txn"
)

// This file runs single Redis commands for the front ends that return JSON. Their errors are classified
// for package errclass.

// ErrFailed is matched by the errors that a command itself returns, as opposed to those of the node.
var ErrFailed = errors.New("the command failed")

// replyError is an error reply with a class that package errclass knows.
type replyError struct {
	error
	class error
}

func (e replyError) Unwrap() []error { return []error{e.class, ErrFailed} }

// callRow is a command on keys, a scripting command, or else FLUSHDB or FLUSHALL.
type callRow struct {
	command.Spec
	data   *command.Command
	script *ScriptCommand
}

var callable = sync.OnceValue(func() *command.Index[*callRow] {
	rows := []*callRow{
		{Spec: command.Spec{Name: "flushdb", Arity: -1, Summary: "Deletes all keys of the selected database."}},
		{Spec: command.Spec{Name: "flushall", Arity: -1, Summary: "Deletes all keys of all databases."}},
	}
	for _, cmd := range command.All() {
		rows = append(rows, &callRow{Spec: cmd.Spec, data: &cmd})
	}
	for _, cmd := range ScriptCommands() {
		rows = append(rows, &callRow{Spec: cmd.Spec, script: cmd})
	}
	return new(command.NewIndex(rows))
})

// Command runs a command, and appends its reply to dst as JSON. wrote reports that a write was or may have
// been applied, so the command must not be repeated blindly.
func (s *Session) Command(dst []byte, args [][]byte) (doc []byte, wrote bool, err error) {
	row, err := s.find(args)
	if err != nil {
		return nil, false, err
	}
	s.request.Method = ""
	s.request.Name = row.Name
	s.request.Args = args
	s.request.DB = s.DB
	if row.data == nil && row.script == nil {
		wrote, err = s.flushCommand(row, args[1:])
		return append(dst, `"OK"`...), wrote, err
	}
	s.work.limitReply()
	t := &trace{script: row.script != nil}
	s.trace = t
	defer func() { s.trace = nil }()
	var reply resp.Value
	if t.script {
		reply, err = s.Scripting.Run(row.script, args)
		err = t.classifyScript(err)
	} else {
		job := Job{Data: row.data, Args: args}
		route := s.Route(&job)
		reply, err = s.Run(route, &job, nil)
		if route == Executor { // a command that fails there has written nothing
			_, store := row.data.SortKeys(args)
			t.wrote = t.wrote && (row.data.Access != command.Read || store != nil) && (err == nil || t.cause != nil)
		}
		err = t.classify(row.data, err)
	}
	if err != nil {
		return nil, t.wrote, err
	}
	// A read such as HMGET can repeat one large value many times. The reply of a write cannot be refused any more.
	if size := reply.DataSize(); size > s.Reply && !t.wrote {
		return nil, false, fmt.Errorf("%w: the reply has %d bytes, the limit is %d", client.ErrTooLarge, size, s.Reply)
	}
	const copies = 3 // in RESP3, and in JSON while that grows
	if err := s.work.reserve(copies * reply.Size()); err != nil && !t.wrote {
		return nil, false, err
	}
	resp3 := reply.AppendAs(make([]byte, 0, reply.Size()), true)
	doc, err = jsonvalue.AppendReply(slices.Grow(dst, len(resp3)+32), resp3)
	return doc, t.wrote, err
}

func (s *Session) flushCommand(row *callRow, options [][]byte) (wrote bool, err error) {
	if mode := strings.ToUpper(string(bytes.Join(options, []byte(" ")))); len(options) > 0 && mode != "SYNC" && mode != "ASYNC" {
		return false, replyError{command.ErrSyntax, client.ErrBadRequest}
	}
	db := int(s.DB)
	if row.Name == "flushall" {
		db = node.AllDatabases
	}
	if err = s.Flush(db); err == nil {
		return true, nil
	}
	switch resp.Error(err.Error()).Code() {
	case "NOPERM":
		return false, replyError{err, client.ErrForbidden}
	case "UNCERTAIN":
		return true, replyError{err, kv.ErrUnavailable}
	case "CLUSTERDOWN", "LOADING", "TRYAGAIN":
		return false, replyError{err, node.ErrNotReady}
	}
	return false, replyError{err, kv.ErrRefused}
}

// find returns the command that args invokes, if it is enabled and within the limits.
func (s *Session) find(args [][]byte) (*callRow, error) {
	if len(args) == 0 {
		return nil, fmt.Errorf("%w: the command is empty", client.ErrBadRequest)
	}
	row, err := callable().Find(args)
	if err != nil && !callable().Has(strings.ToLower(string(args[0]))) {
		err = fmt.Errorf("ERR %.128q is not a supported data command; commands such as SCAN, MULTI and PUBLISH need a Redis connection", args[0])
	}
	if err != nil {
		return nil, replyError{err, client.ErrBadRequest}
	}
	limit := s.MaxValue()
	if i := slices.IndexFunc(args, func(arg []byte) bool { return len(arg) > limit }); i >= 0 {
		return nil, validate.Errorf(validate.ErrLargeValue, "%v: argument %d has %d bytes, the limit is %d", client.ErrTooLarge, i, len(args[i]), limit)
	}
	if keys := len(slices.Collect(row.Keys.Of(args))); keys > s.Keys {
		return nil, fmt.Errorf("%w: the command has %d keys, the limit is %d", client.ErrTooLarge, keys, s.Keys)
	}
	if row.data == nil {
		return row, nil
	}
	return row, s.CheckFeature(row.data.Level, row.data.Name)
}

// trace records what happened to a command's operations, because an error reply keeps only the text of its
// cause, and a script can return any text. A nil trace records nothing.
type trace struct {
	script      bool
	sent, wrote bool
	cause       error // of a failed operation, preferably one with an unknown outcome
	last        error // for a script, the error reply for its last call to the node
}

func (t *trace) operations(ops []kv.Op, replies []node.Reply) {
	if t == nil {
		return
	}
	t.sent = true
	if t.script {
		t.cause = nil
		t.last = command.Failure(ops, replies)
	}
	for i := range replies {
		op := &ops[i]
		err := replies[i].Err
		wrote := command.MayHaveWritten(op, &replies[i])
		// An internal key holds a script's text.
		if wrote && namespace.Of(op.Key) != namespace.Internal && !command.Declined(op, &replies[i].Result) {
			t.wrote = true
		}
		switch {
		case err == nil:
		case wrote:
			t.cause = err
		case errors.Is(err, kv.ErrRefused), command.Rejection(err) == nil: // the command's own error, or a missing key
		case op.Verb != kv.Update && (errors.Is(err, kv.ErrPrecondition) || errors.Is(err, kv.ErrConflict)): // see classify
		case t.cause == nil:
			t.cause = err
		}
	}
}

func (t *trace) transaction(err error) {
	if t == nil {
		return
	}
	t.sent = true
	t.wrote = t.wrote || command.MayHaveCommitted(err)
	if t.script {
		t.cause = nil
		t.last = command.WriteFailure(err)
	}
	failed := err != nil && !errors.Is(err, kv.ErrRefused)
	if failed || errors.Is(err, txn.ErrNoCPU) {
		t.cause = err
	}
}

// classify returns the error for a command's error reply, which may be nil.
func (t *trace) classify(cmd *command.Command, reply error) error {
	if reply == nil {
		return nil
	}
	class := kv.ErrRefused
	switch text := resp.Error(reply.Error()); {
	case t.cause != nil:
		return t.cause
	case text.Code() == "NOPERM":
		class = client.ErrForbidden
	case strings.HasPrefix(string(text), string(resp.ErrTooLarge)):
		class = client.ErrTooLarge
	case !t.sent, text == command.ErrSyntax:
		class = client.ErrBadRequest
	case cmd.Access != command.MultiKey && cmd.Access != command.Remove:
	case text.Code() == "TRYAGAIN": // its conditional writes kept losing races
		class = kv.ErrConflict
	case text.Code() == "UNCERTAIN":
		class = kv.ErrUnavailable
	}
	return replyError{reply, class}
}

// classifyScript is classify for a script. That can return any error text after it has written, so an error
// is only the node's if the last call to the node failed with it.
func (t *trace) classifyScript(reply error) error {
	switch {
	case reply == nil:
		return nil
	case t.cause != nil && t.last != nil && t.last.Error() == reply.Error():
		return t.cause
	case errors.Is(reply, work.ErrBusy), errors.Is(reply, work.ErrTooLarge), errors.Is(reply, work.ErrNoCPU):
		return reply
	}
	classified := replyError{reply, kv.ErrRefused}
	if resp.Error(reply.Error()).Code() == "NOPERM" {
		classified.class = client.ErrForbidden
	}
	if shorten.IsKept(reply) {
		return shorten.Keep(classified)
	}
	return classified
}
