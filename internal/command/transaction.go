package command

import (
	"bytes"
	"errors"
	"math/rand/v2"

	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/namespace"
	"github.com/thunderdb/thunderdb/internal/resp"
	"github.com/thunderdb/thunderdb/internal/txn"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

// This file sends commands to the transaction executor, and executor.go runs them there.

// Client is the client that scripts and transactions run for.
type Client struct {
	Grant *auth.Grant
	DB    namespace.ID
	// Do performs operations on stored keys without checking permissions. Its results must stay valid.
	Do func([]kv.Op) []node.Reply
	// Run is [txn.Layer.Do], with a deadline.
	Run func(txn.Request) ([]byte, error)
	// Publish sends the messages of a script that has committed.
	Publish func([]kv.Op)
}

// perform is Do with the error reply for its results.
func (c *Client) perform(ops ...kv.Op) ([]node.Reply, error) {
	replies := c.Do(ops)
	return replies, Failure(ops, replies)
}

// Transactional reports whether a call uses several keys atomically, so that only the executor can run it.
func (c *Command) Transactional(args [][]byte) bool {
	switch {
	case c.Access == MultiKey:
		return true
	case c.sameKey:
		for key := range c.Keys.Of(args) {
			if !bytes.Equal(key, c.Keys.first(args)) {
				return true
			}
		}
	case c.typed:
		patterns, store := c.SortKeys(args)
		return patterns || store != nil
	}
	return false
}

// Transact runs one command atomically. If wait is not nil, the command may block; see txn.Request.
// If the wait ends without a result, the error is txn.ErrUnblocked.
func (c *Client) Transact(cmd *Command, args [][]byte, wait func() <-chan struct{}) (resp.Value, error) {
	if err := cmd.authorize(c.Grant, c.DB, args); err != nil {
		return resp.Value{}, err
	}
	j := &job{grant: c.Grant, waits: wait != nil, steps: []step{{kind: stepCommand, db: c.DB, args: args}}}
	outcome, err := c.transact(j, len(args), wait)
	if err != nil {
		return resp.Value{}, err
	}
	return decodeReply(outcome.replies[0])
}

// decodeReply returns an encoded reply, and its text as an error if it is an error reply.
func decodeReply(reply []byte) (resp.Value, error) {
	if len(reply) > 2 && reply[0] == '-' {
		return resp.Encoded(reply), resp.Error(reply[1 : len(reply)-2])
	}
	return resp.Encoded(reply), nil
}

// transact runs a job on about that many keys at the executor. Its error is an error reply,
// txn.ErrUnblocked, or kv.ErrPrecondition if a watched key has changed.
func (c *Client) transact(j *job, keys int, wait func() <-chan struct{}) (outcome, error) {
	answer, err := c.Run(txn.Request{Program: jobProgram, Args: j.encode(), Keys: keys, Wait: wait})
	switch {
	case err == nil:
		return decodeAnswer(answer, len(j.steps))
	case errors.Is(err, txn.ErrUnblocked), errors.Is(err, kv.ErrPrecondition):
		return outcome{}, err
	}
	return outcome{}, transactionFailure(err)
}

// Watch is the condition that a stored key has not changed.
type Watch struct {
	Key       []byte
	Unchanged *kv.Condition
}

// Queued is a command on keys, or a script, between MULTI and EXEC.
type Queued struct {
	DB   namespace.ID
	Args [][]byte
}

// Exec runs commands atomically, and returns their replies for resp.Encoded. As in Redis, one that
// fails does not stop the others. The error is kv.ErrPrecondition if a watched key has changed.
func (s *Scripts) Exec(c *Client, commands []Queued, watches []Watch) ([][]byte, error) {
	j := &job{grant: c.Grant, seed: rand.Uint32(), watches: watches, steps: make([]step, len(commands))}
	keys := len(watches)
	for i, queued := range commands {
		j.steps[i], keys = step{kind: stepCommand, db: queued.DB, args: queued.Args}, keys+(len(queued.Args)+1)/2
		if !isEval(queued.Args[0]) {
			continue
		}
		cmd, err := s.commands.Find(queued.Args)
		if err == nil {
			j.steps[i], _, err = s.scriptStep(c, cmd, queued.Args)
		}
		if j.steps[i].db = queued.DB; err != nil {
			j.steps[i] = step{kind: stepError, args: [][]byte{[]byte(err.Error())}}
		}
	}
	done, err := c.transact(j, keys, nil)
	if len(done.messages) > 0 {
		c.Publish(done.messages)
	}
	return done.replies, err
}

func isEval(name []byte) bool { return len(name) >= 4 && bytes.EqualFold(name[:4], []byte("eval")) }

// authorize returns an error reply unless the keys of a call are valid, and the client may use them.
func (c *Command) authorize(g *auth.Grant, db namespace.ID, args [][]byte) error {
	op := kv.Op{Verb: kv.Update}
	switch {
	case c.Access == Read:
		op.Verb = kv.Get
	case c.writeOnly, c.Access == Remove, c.Access == Overwrite && (g.Check(auth.Read) == nil || !c.readsKey(args)):
		op.Verb = kv.Put
	}
	for _, op.Key = range c.storedKeys(db, args) {
		if err := Check(g, &op); err != nil {
			return err
		}
	}
	if _, store := c.SortKeys(args); store != nil {
		return Check(g, &kv.Op{Verb: kv.Update, Entry: kv.Entry{Key: db.Key(store)}})
	}
	return nil
}

// readsKey reports whether a call of an Overwrite command depends on its key, as SET with NX does.
func (c *Command) readsKey(args [][]byte) bool {
	r := recorder{environment: environment{now: 1, reserve: func(int) error { return nil }}, ops: new([]kv.Op)}
	c.Run(&r, args)
	return r.read
}
