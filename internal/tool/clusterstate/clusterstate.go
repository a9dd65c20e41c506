// Package clusterstate interprets a cluster's status for the programs that wait for full replication.
package clusterstate

import "github.com/thunderdb/thunderdb/client"

// OKOrSlow reports whether the state is OK, or is degraded only by slow members.
func OKOrSlow(c *client.Cluster) bool {
	if c.State != client.StateDegraded {
		return c.State == client.StateOK
	}
	slow := false
	for _, p := range c.Problems {
		if p.State != client.StateOK && !p.Slow {
			return false
		}
		slow = slow || p.Slow
	}
	return slow
}
