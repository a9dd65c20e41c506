package redisapi

import (
	"github.com/thunderdb/thunderdb/service"
)

// scriptRows returns EVAL, its variants and SCRIPT. A script may need several requests to the node,
// so it is not batched with other commands.
func scriptRows() (rows []*row) {
	for _, cmd := range service.ScriptCommands() {
		r := &row{Spec: cmd.Spec, run: func(c *conn, args [][]byte) error {
			reply, err := c.session.Scripting.Run(cmd, args)
			if err == nil {
				c.out.Value(reply)
			}
			return err
		}}
		if cmd.Evaluates {
			r.script = cmd
			if !cmd.ReadOnly {
				r.flags = write
			}
		} else if cmd.Name != "script|kill" {
			r.onScripts = cmd
		}
		rows = append(rows, r)
	}
	return rows
}
