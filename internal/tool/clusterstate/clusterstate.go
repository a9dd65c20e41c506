// Package clusterstate interprets a cluster's status for the programs that wait for full replication.
package clusterstate

import (
	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/vocab/problemkind"
)

// AffectsOnlySpeed reports whether a problem is a slow member or overload. Both leave all keys fully replicated, and
// their remedy may be a rolling restart.
func AffectsOnlySpeed(p client.Fault) bool {
	return p.Kind == problemkind.MemberSlow || p.Kind == problemkind.Overloaded
}

// OKOrSlow reports whether the state is OK, or is degraded only by slow members or overload.
func OKOrSlow(c *client.Cluster) bool {
	if c.State != client.StateDegraded {
		return c.State == client.StateOK
	}
	slow := false
	for _, p := range c.Problems {
		if p.State != client.StateOK && !AffectsOnlySpeed(p) {
			return false
		}
		slow = slow || AffectsOnlySpeed(p)
	}
	return slow
}
