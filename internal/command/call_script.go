package command

import (
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/resp"
	"github.com/thunderdb/thunderdb/internal/txn"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

// publishBatch is how many of a script's messages are published together.
const publishBatch = 256

// ScriptsOf returns the Scripts that a node shares between protocols, so that limits, SCRIPT KILL and
// SCRIPT FLUSH cover all its clients. If the node has none, it returns new ones.
func ScriptsOf(node any, clock func() time.Time) *Scripts {
	if shared, ok := node.(interface{ Scripts() *Scripts }); ok {
		return shared.Scripts()
	}
	return NewScripts(node, clock)
}

// runScript runs a scripting command. A script can return any error text after it has written, so an
// error is only classified as the node's if the last operation failed with it.
func (c *singleCall) runScript(cmd *ScriptCommand, args [][]byte) (resp.Value, error) {
	var lastFailure error
	reply, err := c.Scripts.Run(&Client{
		Grant: c.Grant, DB: c.DB,
		Do: func(ops []kv.Op) []node.Reply {
			c.cause = nil
			replies := c.do(ops)
			lastFailure = Failure(ops, replies)
			return replies
		},
		Run: func(req txn.Request) ([]byte, error) {
			c.cause = nil
			answer, err := c.transact(req)
			lastFailure = transactionFailure(err)
			return answer, err
		},
		Publish: func(messages []kv.Op) {
			c.wrote = true
			for part := range slices.Chunk(messages, publishBatch) {
				c.Publish(part)
			}
		},
	}, cmd, args)
	switch {
	case err == nil:
		return reply, nil
	case c.cause != nil && lastFailure != nil && lastFailure.Error() == err.Error():
		return reply, c.cause
	case resp.Error(err.Error()).Code() == "NOPERM":
		return reply, replyError{err, client.ErrForbidden}
	}
	return reply, replyError{err, kv.ErrRefused}
}
