package coordinator

import (
	"context"
	"slices"

	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/topology"
)

// A bulk load that skips existing keys has two steps:
//
//  1. Read the keys' versions from a quorum. A key that exists is not fetched, repaired or promised.
//  2. Write the missing keys through Paxos, because another coordinator's write may still be in flight.

// createAll runs operations of kind Create, which have distinct keys and the same Need.
func (c *Coordinator) createAll(ctx context.Context, a *admittedCall, ops []kv.Op, results []kv.Result) {
	if allAlone(a.s, ops) || c.mustBackdate(ops) {
		c.writeAll(ctx, a, ops, results)
		return
	}
	if err := c.checkProposals(a.s, ops); err != nil {
		kv.FailAll(results, notSent(err))
		return
	}
	unlock, err := c.locks.lockAll(ctx, ops)
	if err != nil {
		kv.FailAll(results, notSent(err))
		return
	}
	defer unlock()

	missing := runPart{indexes: c.skipExisting(ctx, a.s, ops, results)}
	if len(missing.indexes) > 0 {
		missing.fill(ops)
		c.proposer.Run(ctx, acceptors{c: c, s: a.s}, missing.ops, missing.results, noLocalCopy)
		missing.copyResults(results)
	}
	for i := range ops {
		redactFailure(&ops[i], &results[i])
	}
}

// mustBackdate reports whether creates must be plain writes with old versions. Those can replace another
// coordinator's write that has been in flight for longer than createBackdate.
func (c *Coordinator) mustBackdate(ops []kv.Op) bool {
	bringsVersion := slices.ContainsFunc(ops, func(op kv.Op) bool { return !op.Version.IsZero() })
	savesEachPromise := !c.evaluator.levels.Enabled(feature.PromiseCeiling)
	leavesPromises := c.Space.AnyLow() // A full replica would keep one in memory for each record that only others store.
	return bringsVersion || savesEachPromise || leavesPromises
}

// skipExisting fills the results of the creates whose keys exist or cannot be read. It returns the indexes of the others.
func (c *Coordinator) skipExisting(ctx context.Context, s *topology.State, ops []kv.Op, results []kv.Result) (missing []int) {
	reads := make([]kv.Op, len(ops))
	for i := range ops {
		reads[i] = opkind.NewRead(ops[i].Key, false)
	}
	found := c.readNewestOfAll(ctx, s, reads)
	now := c.Clock.Now()
	for i := range ops {
		if !answered(found[i].Err) {
			results[i] = kv.Result{Err: notSent(found[i].Err)}
			continue
		}
		_, result, creates := c.evaluator.evaluate(&ops[i], &found[i].Entry, kv.Version{}, now)
		if creates {
			missing = append(missing, i)
		} else {
			results[i] = result
		}
	}
	return missing
}
