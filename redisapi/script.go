package redisapi

import (
	"errors"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/command"
	"github.com/thunderdb/thunderdb/kv"
)

// scriptRows returns EVAL, its variants and SCRIPT. A script may need several requests to the node,
// so it is not batched with other commands.
func scriptRows() (rows []*row) {
	for _, cmd := range command.ScriptCommands() {
		r := &row{Spec: cmd.Spec, run: func(c *conn, args [][]byte) error {
			reply, err := c.s.scripts.Run(c.scriptClient(), cmd, args)
			if err == nil {
				c.out.Value(reply)
			}
			return err
		}}
		if cmd.Evaluates {
			if r.flags = evaluates; !cmd.ReadOnly {
				r.flags |= write
			}
		}
		rows = append(rows, r)
	}
	return rows
}

func (c *conn) scriptClient() *command.ScriptClient {
	return &command.ScriptClient{Grant: c.grant, DB: c.planner.DB, Do: c.performAll, Publish: func(messages []kv.Op) {
		c.exchange.unrepeatable = true
		for part := range slices.Chunk(messages, maxOps) {
			c.s.node.Publish(c.ctx, part)
		}
	}}
}

// execScripts runs a transaction that contains scripts atomically. If it has none, or does not fit on
// one key, nothing happens and done is false.
func (c *conn) execScripts() (done bool, err error) {
	isScript := func(r *row) bool { return r.flags&evaluates != 0 }
	needsConn := func(r *row) bool { return r.data == nil && !isScript(r) }
	if !slices.ContainsFunc(c.tx.rows, isScript) || slices.ContainsFunc(c.tx.rows, needsConn) || len(c.watches) > 1 {
		return false, nil
	}
	var key []byte
	var unchanged *kv.Condition
	for name, w := range c.watches {
		key, unchanged = []byte(name), w.condition(c.pin.since)
	}
	switch reply, err := c.s.scripts.Exec(c.scriptClient(), c.tx.commands, key, unchanged); {
	case errors.Is(err, command.ErrSecondKey):
		return false, nil
	case errors.Is(err, kv.ErrPrecondition):
		c.out.NullArray()
	case err != nil:
		return true, err
	default:
		for _, r := range c.tx.rows {
			c.s.count(r, time.Since(c.about.active), nil)
		}
		c.out.Value(reply)
	}
	return true, nil
}
