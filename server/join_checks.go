package server

import (
	"context"

	"github.com/thunderdb/thunderdb/internal/assembly"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

// joinCheck returns why the instance must not join the given members, or the error of ctx.
type joinCheck func(ctx context.Context, members []ring.Member) error

// checkedPool is the pool of a node. Package topology calls its CheckJoin until the node is admitted.
type checkedPool struct {
	*membership.Pool
	checks []joinCheck
}

var _ topology.JoinChecker = (*checkedPool)(nil)

// checkedPool returns the pool with the checks that apply to the instance.
func (i *instance) checkedPool() assembly.Pool {
	pool := &checkedPool{Pool: i.pool}
	if fault, remedy := i.loopbackFault(i.bound, i.announced, thisNetwork()); fault != "" {
		loopback := &loopbackPool{Pool: i.pool, instance: i, fault: fault, remedy: remedy}
		pool.checks = append(pool.checks, loopback.checkMembersAreLocal)
	}
	if i.shared != nil {
		pool.checks = append(pool.checks, i.checkNotTemporary)
	}
	return pool
}

// CheckJoin implements topology.JoinChecker.
func (p *checkedPool) CheckJoin(ctx context.Context, members []ring.Member) error {
	for _, check := range p.checks {
		if err := check(ctx, members); err != nil {
			return err
		}
	}
	return nil
}
