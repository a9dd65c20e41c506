package launch

import (
	"slices"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/vocab/problemkind"
)

// This file interprets a cluster's status for the programs that wait for full replication.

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

// HasProblem reports whether the status lists a problem of the given kind.
func HasProblem(c *client.Cluster, kind string) bool {
	return slices.ContainsFunc(c.Problems, func(p client.Fault) bool { return p.Kind == kind })
}

// IsIdle reports whether the status is from a node that is out of its cluster, and stays out until it is restarted.
func IsIdle(c *client.Cluster) bool {
	return HasProblem(c, problemkind.NodeLeft) || HasProblem(c, problemkind.JoinCancelled)
}
