package command

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/feature"
	"github.com/thunderdb/thunderdb/internal/namespace"
	"github.com/thunderdb/thunderdb/internal/resp"
	"github.com/thunderdb/thunderdb/internal/txn"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

// Caller runs single commands for clients without a Redis connection: HTTP and the embedded client.
type Caller struct {
	Node  any // as for feature.Check
	Grant *auth.Grant
	DB    namespace.ID
	// MaxArgBytes limits each argument, MaxKeys the number of keys, and MaxReplyBytes the reply of a read.
	MaxArgBytes, MaxKeys, MaxReplyBytes int

	Now     func() time.Time
	Reserve func(bytes int) error          // implements Keyspace.Reserve
	Do      func(ops []kv.Op) []node.Reply // its results must stay valid

	Scripts *Scripts
	Run     func(txn.Request) ([]byte, error) // as in Client
	Publish func(messages []kv.Op)            // as in Client
}

// ErrFailed is matched by the errors that a command itself returns, as opposed to those of the node.
var ErrFailed = errors.New("the command failed")

// replyError is an error reply with a class that package errclass knows.
type replyError struct {
	error
	class error
}

func (e replyError) Unwrap() []error { return []error{e.class, ErrFailed} }

// callRow is either a command on keys or a scripting command.
type callRow struct {
	Spec
	data   *Command
	script *ScriptCommand
}

var callable = sync.OnceValue(func() *Index[*callRow] {
	var rows []*callRow
	for _, cmd := range All() {
		rows = append(rows, &callRow{Spec: cmd.Spec, data: &cmd})
	}
	for _, cmd := range ScriptCommands() {
		rows = append(rows, &callRow{Spec: cmd.Spec, script: cmd})
	}
	return new(NewIndex(rows))
})

// Call runs a command and returns its reply in RESP3. Package errclass classifies the error. wrote
// reports that a write was or may have been applied, so the command must not be repeated blindly.
func (c *Caller) Call(args [][]byte) (resp3 []byte, wrote bool, err error) {
	cmd, err := c.find(args)
	if err != nil {
		return nil, false, err
	}
	call := singleCall{Caller: c}
	var reply resp.Value
	if cmd.script != nil {
		reply, err = call.runScript(cmd.script, args)
	} else if reply = call.run(cmd.data, args); reply.Err() != nil {
		err = call.classify(cmd.data, reply.Err())
	}
	if err != nil {
		return nil, call.wrote, err
	}
	// A read such as HMGET can repeat one large value many times. Coordinators bound the replies of writes.
	if size := reply.DataSize(); size > c.MaxReplyBytes && !call.wrote {
		return nil, false, fmt.Errorf("%w: the reply has %d bytes, the limit is %d", client.ErrTooLarge, size, c.MaxReplyBytes)
	}
	return reply.AppendAs(nil, true), call.wrote, nil
}

// find returns the command that args invokes, if it is enabled and within the limits.
func (c *Caller) find(args [][]byte) (*callRow, error) {
	if len(args) == 0 {
		return nil, fmt.Errorf("%w: the command is empty", client.ErrBadRequest)
	}
	cmd, err := callable().Find(args)
	if err != nil && !callable().Has(strings.ToLower(string(args[0]))) {
		err = fmt.Errorf("ERR %.128q is not a supported data command; commands such as SCAN, MULTI and PUBLISH need a Redis connection", args[0])
	}
	if err != nil {
		return nil, replyError{err, client.ErrBadRequest}
	}
	if i := slices.IndexFunc(args, func(arg []byte) bool { return len(arg) > c.MaxArgBytes }); i >= 0 {
		return nil, fmt.Errorf("%w: argument %d has %d bytes, the limit is %d", client.ErrTooLarge, i, len(args[i]), c.MaxArgBytes)
	}
	if keys := len(slices.Collect(cmd.Keys.Of(args))); keys > c.MaxKeys {
		return nil, fmt.Errorf("%w: the command has %d keys, the limit is %d", client.ErrTooLarge, keys, c.MaxKeys)
	}
	if c.DB != 0 {
		if err := feature.Check(c.Node, feature.Namespaces, "a database other than 0"); err != nil {
			return nil, err
		}
	}
	if cmd.script != nil {
		return cmd, feature.Check(c.Node, feature.Scripts, cmd.Name)
	}
	return cmd, cmd.data.checkLevel(c.Node, args)
}

// singleCall remembers what happened to a command's operations, because an error reply keeps only the
// text of its cause, and a script can return any text.
type singleCall struct {
	*Caller
	sent, wrote bool
	cause       error // of a failed operation, preferably one with an unknown outcome
}

func (c *singleCall) run(cmd *Command, args [][]byte) resp.Value {
	p := NewPlanner(c.Now, c.reserve)
	p.DB = c.DB
	if cmd.Access == MultiKey && errors.Is(txn.Of(c.Node).Enabled(), feature.ErrDisabled) {
		return p.RunMultiKey(c.Grant, cmd, args, c.do)
	}
	if cmd.Transactional(args) {
		reply, err := (&Client{Grant: c.Grant, DB: c.DB, Run: c.transact}).Transact(cmd, args, nil)
		if c.wrote = c.wrote && (cmd.Access != Read || cmd.Name == "sort") && (err == nil || c.cause != nil); err != nil {
			return resp.Fail(err)
		}
		return reply
	}
	var plan Plan
	var ops []kv.Op
	err := p.Plan(&plan, c.Grant, cmd, args, &ops)
	if err == nil {
		err = p.Finish(&plan, args, ops, c.do(ops))
	}
	if err != nil {
		return resp.Fail(err)
	}
	return plan.Reply
}

func (c *singleCall) reserve(bytes int) error {
	err := c.Reserve(bytes)
	if err != nil {
		c.cause = err
	}
	return err
}

func (c *singleCall) do(ops []kv.Op) []node.Reply {
	if len(ops) == 0 {
		return nil
	}
	c.sent = true
	replies := c.Do(ops)
	for i := range replies {
		err, wrote := replies[i].Err, MayHaveWritten(&ops[i], &replies[i])
		c.wrote = c.wrote || wrote
		switch {
		case err == nil:
		case wrote:
			c.cause = err
		case errors.Is(err, kv.ErrRefused), Rejection(err) == nil: // the command's own error, or a missing key
		case ops[i].Verb != kv.Update && (errors.Is(err, kv.ErrPrecondition) || errors.Is(err, kv.ErrConflict)): // see classify
		case c.cause == nil:
			c.cause = err
		}
	}
	return replies
}

// transact is Run, and remembers its outcome as do does.
func (c *singleCall) transact(req txn.Request) ([]byte, error) {
	answer, err := c.Run(req)
	c.sent, c.wrote = true, c.wrote || MayHaveCommitted(err)
	if err != nil && !errors.Is(err, kv.ErrRefused) {
		c.cause = err
	}
	return answer, err
}

// classify returns the error for an error reply.
func (c *singleCall) classify(cmd *Command, reply error) error {
	class := kv.ErrRefused
	switch text := resp.Error(reply.Error()); {
	case c.cause != nil:
		return c.cause
	case text.Code() == "NOPERM":
		class = client.ErrForbidden
	case strings.HasPrefix(string(text), string(resp.ErrTooLarge)):
		class = client.ErrTooLarge
	case !c.sent, text == ErrSyntax:
		class = client.ErrBadRequest
	case cmd.Access != MultiKey && cmd.Access != Remove:
	case text.Code() == "TRYAGAIN": // its conditional writes kept losing races
		class = kv.ErrConflict
	case text.Code() == "UNCERTAIN":
		class = kv.ErrUnavailable
	}
	return replyError{reply, class}
}
