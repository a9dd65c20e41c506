package redisapi

import (
	"slices"

	"github.com/thunderdb/thunderdb/internal/command"
	"github.com/thunderdb/thunderdb/kv"
)

// scriptRows returns EVAL, its variants and SCRIPT. A script may need several requests to the node,
// so it is not batched with other commands.
func scriptRows() (rows []*row) {
	for _, cmd := range command.ScriptCommands() {
		r := &row{Spec: cmd.Spec, run: func(c *conn, args [][]byte) error {
			reply, err := c.s.scripts.Run(c.client(), cmd, args)
			if err == nil {
				c.out.Value(reply)
			}
			return err
		}}
		if cmd.Evaluates {
			if r.flags = evaluates; !cmd.ReadOnly {
				r.flags |= write
			}
		} else {
			r.flags = wholeDatabase // a later EVALSHA depends on it
		}
		rows = append(rows, r)
	}
	return rows
}

func (c *conn) client() *command.Client {
	return &command.Client{Grant: c.grant, DB: c.planner.DB, Do: c.performAll, Run: c.transact, Publish: func(messages []kv.Op) {
		c.exchange.unrepeatable = true
		for part := range slices.Chunk(messages, maxOps) {
			c.s.node.Publish(c.ctx, part)
		}
	}}
}
