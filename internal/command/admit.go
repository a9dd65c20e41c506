package command

import "github.com/thunderdb/thunderdb/internal/feature"

// Admit returns an error reply if the cluster has not enabled the command's feature level. node is
// as for feature.Check. A transaction must admit all its commands before it runs any.
func (c *Command) Admit(node any, args [][]byte) error {
	if err := c.checkLevel(node, args); err != nil {
		return Rejection(err)
	}
	return nil
}

func (c *Command) checkLevel(node any, args [][]byte) error {
	if c.restoresCollection(args) {
		return feature.Check(node, feature.Collections, "restoring a collection")
	}
	return feature.Check(node, c.Level, c.Name)
}
