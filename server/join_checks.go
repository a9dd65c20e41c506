package server

import (
	"context"

	"github.com/thunderdb/thunderdb/ring"
)

// joinCheck returns why the instance must not join the given members, or the error of ctx.
type joinCheck func(ctx context.Context, members []ring.Member) error

// joinChecks returns one check that runs all those that apply to the instance, and marks the store of a node that
// passes. The store must be open.
func (i *instance) joinChecks() joinCheck {
	var checks []joinCheck
	if fault, remedy := i.loopbackFault(i.bound, i.announced, thisNetwork()); fault != "" {
		loopback := &loopbackPool{Pool: i.pool, instance: i, fault: fault, remedy: remedy}
		checks = append(checks, loopback.checkMembersAreLocal)
	}
	if i.shared != nil {
		checks = append(checks, i.checkNotTemporary)
	}
	return func(ctx context.Context, members []ring.Member) error {
		for _, check := range checks {
			if err := check(ctx, members); err != nil {
				return err
			}
		}
		i.markSharedStore()
		return nil
	}
}
