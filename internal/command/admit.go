package command

import (
	"bytes"
	"strings"

	"github.com/thunderdb/thunderdb/internal/feature"
	"github.com/thunderdb/thunderdb/internal/resp"
)

// Admit returns an error reply if the cluster cannot run a call: its feature level is not enabled, or
// it would have to be atomic across keys. node is as for feature.Check. A transaction must admit all
// its commands before it runs any.
func (c *Command) Admit(node any, args [][]byte) error {
	if err := feature.Check(node, c.Level, c.Name); err != nil {
		return Rejection(err)
	}
	return c.checkSameKey(args)
}

func (c *Command) checkSameKey(args [][]byte) error {
	if !c.sameKey {
		return nil
	}
	for key := range c.Keys.Of(args) {
		if !bytes.Equal(key, c.Keys.first(args)) {
			return resp.Error("ERR " + strings.ToUpper(c.Name) + " with different keys is not supported: commands on collections are atomic on one key only")
		}
	}
	return nil
}
