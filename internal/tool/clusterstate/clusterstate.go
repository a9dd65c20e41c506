// Package clusterstate interprets a cluster's status for the programs that wait for full replication.
package clusterstate

import (
	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/vocab/problemkind"
)

// OKOrSlow reports whether the state is OK, or is degraded only by slow members.
func OKOrSlow(c *client.Cluster) bool {
	if c.State != client.StateDegraded {
		return c.State == client.StateOK
	}
	slow := false
	for _, p := range c.Problems {
		if p.State != client.StateOK && p.Kind != problemkind.MemberSlow {
			return false
		}
		slow = slow || p.Kind == problemkind.MemberSlow
	}
	return slow
}
