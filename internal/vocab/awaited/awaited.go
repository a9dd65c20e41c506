// Package awaited tells a new gossip pool which nodes it must wait for before its own node may create a cluster. See
// membership/candidates.go. Code in this module can set that, and users of package membership cannot.
package awaited

// Node is an unreachable node that may belong to a cluster.
type Node struct {
	Name string
	// Durable says that the node's store outlives its process.
	Durable bool
}

// Setting holds the nodes. It has no exported fields or methods, so a public struct can embed it under an
// unexported alias without changing its API.
type Setting struct {
	nodes []Node
}

func (s *Setting) setting() *Setting { return s }

// Config is a pointer to a struct that embeds a Setting, such as *membership.Config.
type Config interface {
	setting() *Setting
}

// Set replaces the nodes of a configuration.
func Set(cfg Config, nodes []Node) { cfg.setting().nodes = nodes }

// Of returns the nodes of a configuration.
func Of(cfg Config) []Node { return cfg.setting().nodes }
